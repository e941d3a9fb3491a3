/** Reads what the production checks need. */

import type { Millis } from '../../../base/units.ts';
import type { HostReport } from '../../../channel/agents.ts';
import { isDedicatedHost } from '../../../channel/dedicatedHosts.ts';
import { listAll } from '../../../engine/listAll.ts';
import type { StoredObject } from '../../../engine/store.ts';
import { SELFTEST_LABEL } from '../../../model/kinds/selftest.ts';
import { isWatched } from '../../../model/kinds/watch.ts';
import { namedSecret } from '../../../mongodb/effects/core/names.ts';
import { passwordSecretOf } from '../../../mongodb/effects/protection/backup/storages.ts';
import { isScratchDatabase } from '../../../mongodb/plan/protection/drill/summary.ts';
import { AgentMonitor } from '../../core/agentMonitor.ts';
import type { ApiDeps } from '../../deps.ts';
import { DESTINATION_KIND, type StoredDestination } from '../notifications/destinations.ts';
import { SCHEDULE_KEY, type StoredSchedule } from '../state/schedule.ts';

export type Database = StoredObject<'MongoDB'>;

export interface Host extends StoredObject<'Host'> {
  /** Null unless the agent is connected. */
  readonly facts: HostReport['facts'] | null;
  /** The least by which its clock is ahead of the control plane's. Null if the agent did not answer. */
  readonly clockOffset: Millis | null;
}

export interface Installation {
  readonly now: Millis;
  readonly hosts: readonly Host[];
  readonly databases: readonly Database[];
  readonly storages: readonly StoredObject<'BackupStorage'>[];
  readonly placeholderStorages: readonly StoredObject<'BackupStorage'>[];
  readonly placeholderUsers: readonly StoredObject<'MongoDBUser'>[];
  readonly destinations: readonly StoredDestination[];
  readonly stateSchedule: StoredSchedule | null;
}

const PLACEHOLDER =
  /^(change|replace)[-_ ]?(me|this|it)|^(your|my)[-_ ]?(password|secret)|^<.*>$|^(password|secret|admin|example|test|mongo(db)?)[\d!]*$/i;

const isInService = (database: Database): boolean =>
  !isWatched(database) &&
  !database.spec.suspend &&
  database.metadata.deletionTimestamp === null &&
  !(SELFTEST_LABEL in database.metadata.labels) &&
  !isScratchDatabase(database.metadata.annotations);

async function observeHost({ agents, clock }: ApiDeps, host: StoredObject<'Host'>): Promise<Host> {
  const { name } = host.metadata;
  const report = agents.host(name);
  if (!report?.connected) return { ...host, facts: null, clockOffset: null };
  const sent = clock.now();
  const clockOffset = await new AgentMonitor(agents).ask(name, { kind: 'clock' }).then(
    // The agent read its clock at some time between the request and the reply.
    (time) => (time < sent ? time - sent : Math.max(0, time - clock.now())),
    () => null,
  );
  return { ...host, facts: report.facts, clockOffset };
}

export async function observeInstallation(deps: ApiDeps): Promise<Installation> {
  const { store, secrets, clock } = deps;
  async function withPlaceholder<T>(
    objects: readonly T[],
    secretOf: (object: T) => string | null,
  ): Promise<T[]> {
    const found: T[] = [];
    for (const object of objects) {
      const name = secretOf(object);
      const password = name === null ? null : await secrets.get(name);
      if (password !== null && PLACEHOLDER.test(password.reveal().trim())) found.push(object);
    }
    return found;
  }
  const hosts = (await listAll(store, 'Host')).filter(
    ({ metadata, spec }) => !spec.lost && !isDedicatedHost(metadata.name),
  );
  const storages = await listAll(store, 'BackupStorage');
  return {
    hosts: await Promise.all(hosts.map((host) => observeHost(deps, host))),
    databases: (await listAll(store, 'MongoDB')).filter(isInService),
    storages,
    placeholderStorages: await withPlaceholder(storages, passwordSecretOf),
    placeholderUsers: await withPlaceholder(
      await listAll(store, 'MongoDBUser'),
      ({ metadata, spec: { passwordSecretKeyRef: given } }) =>
        given ? namedSecret(metadata.namespace, given.name, given.key) : null,
    ),
    destinations: await listAll(store, DESTINATION_KIND),
    stateSchedule: await store.get(SCHEDULE_KEY),
    now: clock.now(),
  };
}
