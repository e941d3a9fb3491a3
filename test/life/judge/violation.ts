export type PromiseName =
  | 'Exact'
  | 'Before or after'
  | 'Protected or told'
  | 'Selective'
  | 'Contained'
  | 'Recovers'
  | 'Healthy or told'
  | 'Safe remedies'
  | 'Safe defaults'
  | 'Quiet'
  | 'Owner in charge';

export class Violation extends Error {
  constructor(promise: PromiseName, evidence: string) {
    super(`"${promise}" is broken: ${evidence}`);
  }
}

/** Belay has said that it did not do what was asked. Only a fault makes that acceptable. */
export class Refusal extends Error {}
