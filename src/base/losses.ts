/** What a request can lose, and which losses are refused. `lossesOf` in the planner lists them; see decision 63. */
import { BelayError, type Problem } from './error.ts';
import type { Loss, LossKind } from './lossKinds.ts';

/** The flags and fields that accept a loss under a name of their own. */
const SPELLINGS = {
  /** `spec.backup.confirmRetention`, and `deleteBackups=true` in a change. */
  confirmRetention: ['backups', 'restorable-times'],
  /** The deletion of a Restore with `--yes`, `discardUndo=true` or the annotation `belay.dev/delete-files`. */
  discardUndo: ['undo'],
  allowLessProtection: ['protection'],
  setIsLost: ['writes'],
  evenIfWriting: ['writes'],
} as const satisfies Record<string, readonly LossKind[]>;

/** The kinds that the user has named, and the other spellings that the request has. */
export type Consent = { readonly acceptLoss?: readonly LossKind[] | undefined } & {
  readonly [Spelling in keyof typeof SPELLINGS]?: boolean | undefined;
};

export const acceptedKinds = ({ acceptLoss = [], ...spellings }: Consent): readonly LossKind[] => [
  ...acceptLoss,
  ...(Object.keys(SPELLINGS) as (keyof typeof SPELLINGS)[]).flatMap((name): readonly LossKind[] =>
    spellings[name] ? SPELLINGS[name] : [],
  ),
];

/** Marks each loss that the request is not for, unless the user has accepted its kind. */
export function judgeLosses(losses: readonly Loss[], consent: Consent): readonly Loss[] {
  const accepted = acceptedKinds(consent);
  return losses.map((loss) => ({ ...loss, refused: !loss.intended && !accepted.includes(loss.kind) }));
}

export const refusedAmong = (losses: readonly Loss[] = []): readonly Loss[] =>
  losses.filter(({ refused }) => refused);

export const kindsOf = (losses: readonly Loss[]): readonly LossKind[] => [
  ...new Set(losses.map(({ kind }) => kind)),
];

/** Completes "loses". */
export const describeLosses = (losses: readonly Loss[]): string =>
  losses.map(({ description }) => description).join('; and ');

export function acceptanceOf(losses: readonly Loss[]): string {
  const kinds = kindsOf(losses).join(',');
  return `to accept the loss, add --accept-loss ${kinds} (acceptLoss=${kinds} in the API)`;
}

/** A loss at the field of a document that causes it. */
export const lossProblem = ({ path = 'spec', description, remedy, refused }: Loss): Problem => ({
  path,
  message: `this loses ${description}${refused && remedy ? `; ${remedy}` : ''}`,
});

/** Throws if one of the judged losses is refused. The error has the whole list. */
export function refuseLosses(losses: readonly Loss[], code = 'Refused'): void {
  const refused = refusedAmong(losses);
  if (refused.length === 0) return;
  throw new BelayError(code, `this loses ${describeLosses(refused)}`, {
    retry: 'never',
    fix: [...new Set(refused.flatMap(({ remedy }) => remedy ?? [])), acceptanceOf(refused)].join('; '),
    losses,
  });
}

/** The refusal of a document, with each loss at its field; undefined if none is refused. A client without flags gets no fix. */
export function documentRefusal(losses: readonly Loss[], hasFlags = true): BelayError | undefined {
  const refused = refusedAmong(losses);
  if (refused.length === 0) return undefined;
  return new BelayError(
    'Invalid',
    `the document does not accept the loss of ${kindsOf(refused).join(', ')}`,
    {
      retry: 'never',
      problems: refused.map(lossProblem),
      fix: hasFlags ? acceptanceOf(refused) : undefined,
      losses,
    },
  );
}
