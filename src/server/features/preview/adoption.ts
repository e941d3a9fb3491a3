/** What the plan of an adoption adds to its steps. */
import type { Warning } from '../../../model/index.ts';
import { readChains } from '../../../mongodb/effects/changes/tls/sources.ts';
import { namedSecret } from '../../../mongodb/effects/core/names.ts';
import { isAdoptionAt } from '../../../mongodb/plan/core/activity/adoption.ts';
import type { Cluster } from '../../../mongodb/plan/core/cluster.ts';
import { abortNotes } from '../../../mongodb/plan/external/adoption/abort.ts';
import {
  adoptionFindings,
  settingsDifferences,
} from '../../../mongodb/plan/external/discovery/comparison.ts';
import type { DetailedPreview } from '../../../mongodb/plan/preview/preview.ts';
import { advance } from '../../../mongodb/plan/updateState.ts';
import type { ApiDeps } from '../../deps.ts';

const warningsOf = (messages: readonly string[]): readonly Warning[] =>
  messages.map((message) => ({ path: 'spec.adoption', message }));

/** `cluster` is the database before the plan's first step. */
export function adoptionPlanWarnings(
  { state, desired, observed }: Cluster,
  operation?: string,
): readonly Warning[] {
  if (state.adoption === undefined) return [];
  const cluster = { state: advance(state, desired, observed, observed.at), desired, observed };
  if (operation === 'AbortAdoption') return warningsOf(abortNotes(cluster));
  if (operation !== undefined && operation !== 'FinishAdoption') return [];
  return warningsOf([
    ...adoptionFindings(cluster).map(({ message, fix }) => `${message}; ${fix}`),
    ...((operation && settingsDifferences(cluster)) || []),
  ]);
}

/** The certificates are observed before the members have addresses, so their names are checked with the planned ones. */
export async function certificateRefusals(
  { secrets, clock }: ApiDeps,
  { state, desired }: Cluster,
  planned: DetailedPreview,
): Promise<DetailedPreview['refusals']> {
  if (!isAdoptionAt(state, 'Checking') || desired.platform !== 'hosts' || planned.refusals.length > 0)
    return [];
  const chains = await readChains(
    (name, key) => secrets.get(namedSecret(desired.namespace, name, key)),
    desired,
    planned.state.members,
    clock.now(),
  );
  const fix =
    "supply a certificate that names the address of each member's host, or set spec.placement.hosts";
  return chains.flatMap(({ chain }) =>
    chain.ok ? [] : { by: 'CannotAdopt', detail: chain.error.message, fix },
  );
}
