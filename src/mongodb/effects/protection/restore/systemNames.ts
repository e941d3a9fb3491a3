import type { DataSource } from '../../../../model/index.ts';
import { ADOPTED_PREFIX } from '../../../plan/core/activity/adoption.ts';
import type { StepResult } from '../../../plan/core/decisions.ts';
import { needsPrefix } from '../../../plan/protection/restore/systemNames.ts';
import { sourceBackupKey } from '../../core/collation.ts';
import type { Work } from '../../core/work.ts';

/** Gives the system users of a new database the prefix that the data of its source needs. */
export async function prefixForSource(
  { store, credentials, state, desired }: Work,
  source: DataSource | undefined,
): Promise<Pick<StepResult, 'prefixesUsers'>> {
  const key = sourceBackupKey(desired.namespace, source);
  const { prefix, settings } = (key && (await store.get(key))?.status) ?? {};
  if (prefix === undefined || !needsPrefix({ prefix, ...(settings && { settings }) })) return {};
  await credentials.setUserPrefix(state.uid, ADOPTED_PREFIX);
  return { prefixesUsers: true };
}
