/** Refuses data from the middle of a swap that the control plane does not know: one of release 0.6.0, or from before a recovery. */
import { formatList } from '../../../../base/units.ts';
import { databaseOf } from '../../../../model/kinds/restoreNames.ts';
import type { RecoveredNamespaces } from '../namespaces.ts';
import { Journal, jobOf, swapAttempts } from './journal.ts';
import { permanentFailure } from './live.ts';
import { isSelected } from './selection.ts';

const SET_ASIDE_BY_RELEASE = /^belay\.replaced\.[0-9a-f]{16}\.\d+$/;

const refusal = (swapped: string, earlier: string): Error =>
  permanentFailure(
    `at that time, another restore was swapping ${swapped}; choose ${earlier} or a later time, or accept a partly swapped state with skipChecks (--skip-checks)`,
  );

export async function refuseMidSwap(
  { client, namesIn }: Omit<RecoveredNamespaces, 'last'>,
  selection: readonly string[],
): Promise<void> {
  for (const attempt of await swapAttempts(client, false)) {
    const journal = new Journal(client, attempt);
    const { state, swapFrom, swapUntil } = (await journal.head()) ?? {};
    if (state !== 'committed' || swapFrom === undefined || swapUntil !== undefined) continue;
    const swapped = (await journal.steps()).map(({ to }) => to).filter((to) => isSelected(selection, to));
    if (swapped.length > 0) throw refusal(formatList(swapped), `position ${swapFrom} just before it`);
  }
  // The journal of 0.6.0 may not be among the recovered files, but its names show a job that has set something aside and not ended.
  for (const database of new Set(selection.map(databaseOf))) {
    const names = await namesIn(database);
    const running = new Set(
      names.flatMap((name) => (name.startsWith('belay.restoring.') ? jobOf({ name }) : [])),
    );
    if (names.some((name) => SET_ASIDE_BY_RELEASE.test(name) && running.has(jobOf({ name }))))
      throw refusal(`collections of ${database}`, 'an earlier');
  }
}
