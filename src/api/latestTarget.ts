/** A client's wait for the target of a restore of the latest data. */
import { BelayError } from '../base/error.ts';
import type { LossKind } from '../base/lossKinds.ts';
import { type Millis, SECOND } from '../base/units.ts';
import type { LatestRequest, LatestTarget, Waiting } from './backups.ts';
import type { Client } from './client.ts';

export type Chosen = Exclude<LatestTarget, { readonly waiting: Waiting }>;

interface Wait {
  readonly call: Client;
  readonly sleep: (millis: Millis) => Promise<unknown>;
  readonly onWaiting: (waiting: Waiting) => void;
}

/** Asks the control plane for the target, and repeats the request for as long as its wait makes progress. */
export async function latestTarget(
  { call, sleep, onWaiting }: Wait,
  ns: string,
  body: LatestRequest,
  {
    acceptLoss = [],
    dryRun,
  }: { readonly acceptLoss?: readonly LossKind[] | undefined; readonly dryRun?: boolean },
): Promise<Chosen> {
  const query = { acceptLoss: acceptLoss.join(',') || undefined, dryRun: dryRun ? 'validate' : undefined };
  let previous: Waiting | undefined;
  for (let idle = 1; ; idle++) {
    const reply = await call('POST namespaces/{ns}/restore-targets', {
      params: { ns },
      query,
      body: { ...body, until: previous?.until },
    });
    if (!('waiting' in reply)) return reply;
    const { waiting, losses } = reply;
    if (waiting.progress !== previous?.progress) idle = 1;
    if (idle >= waiting.attempts)
      throw new BelayError('Refused', `${waiting.message}, and the wait has made no progress`, {
        fix: waiting.fix,
        losses,
      });
    if (waiting.message !== previous?.message) onWaiting(waiting);
    previous = waiting;
    await sleep(SECOND);
  }
}
