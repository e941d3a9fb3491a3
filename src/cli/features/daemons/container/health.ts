/** Decides whether the application can write. A passing answer always comes from the member itself, not from a stored status. */
import { statfs } from 'node:fs/promises';
import path from 'node:path';
import { type ProbedUser, WriteProbe } from '../../../../agent/core/database/writeProbe.ts';
import { layoutOf } from '../../../../agent/core/layout.ts';
import { asBelayError } from '../../../../base/error.ts';
import { type Millis, SECOND } from '../../../../base/units.ts';
import { decodeGoalConfig } from '../../../../channel/index.ts';
import { listAll } from '../../../../engine/listAll.ts';
import type { StoredObject } from '../../../../engine/store.ts';
import { nextStepText, summarize } from '../../../../model/display/summary.ts';
import { DEFAULT_PORT } from '../../../../model/index.ts';
import { problemInfo } from '../../../../model/kinds/problemTable.ts';
import type { StatusProblem } from '../../../../model/kinds/statusProblem.ts';
import { outdatedDataIn } from '../../../../mongodb/plan/protection/backup/catalog/outdatedData.ts';
import { desiredFrom } from '../../../../mongodb/plan/spec/desired.ts';
import type { ControlPlane } from '../../../../server/controlplane.ts';
import { findLogin } from '../../../../server/features/connections/service.ts';
import { stateOf } from '../../../../server/objects/scene.ts';
import { bounded, systemClock } from '../../../../system/clock.ts';
import { readJson } from '../../../../system/files.ts';
import { readApplied } from '../startupFile/appliedObjects.ts';
import type { Local } from '../up.ts';
import { servedDatabase } from './declaration.ts';
import type { HealthAnswer } from './healthSocket.ts';
import { CHECK_LIMIT, COMPARISON_WAIT, FULL_VOLUME, LOGIN_REUSE } from './limits.ts';

type Database = StoredObject<'MongoDB'>;
type User = StoredObject<'MongoDBUser'>;

export interface Health extends HealthAnswer {
  /** Present if healthy. */
  readonly database?: Database;
  readonly writers?: readonly User[];
}

export const unhealthy = (message: string): Health => ({ healthy: false, message });

/** Each write to outdated data would be lost by the restore of the later data. */
export const outdatedProblem = ({ status }: Database): StatusProblem | undefined =>
  status?.problems?.find(({ code }) => code === 'StartedOutdated');

/** Names a full volume. The status cannot, because the store is on that volume too. */
export async function withFullVolume(answer: HealthAnswer, dataDir: string): Promise<HealthAnswer> {
  const space = await bounded(systemClock, statfs(dataDir), SECOND).catch(() => null);
  if (space === null || space.blocks === 0 || space.bavail * space.bsize >= FULL_VOLUME) return answer;
  const full = `the volume at ${dataDir} is full; enlarge it, or free space on its disk`;
  const lines = answer.healthy ? [answer.message, `warning: ${full}`] : [full, answer.message];
  return { healthy: answer.healthy, message: lines.join('\n') };
}

/** Why an application must not use the database yet, even if a write would succeed. */
function unavailability(database: Database): string | null {
  const { health, members } = database.status ?? {};
  const restore = health?.problems.find(({ cause }) => cause === 'Restoring');
  if (restore !== undefined) return restore.message;
  const outdated = outdatedProblem(database);
  if (outdated !== undefined)
    return [outdated.message, ...outdated.remedies.map((step) => nextStepText(step))].join('\n');
  const member = members?.find(({ port }) => port === DEFAULT_PORT);
  if (health === undefined || health.state === 'Inactive' || health.writes === 'Unavailable') {
    const { label, message } = summarize({ metadata: database.metadata, status: database.status ?? {} });
    return `${database.metadata.name} is ${label}: ${message}`;
  }
  if (member === undefined) return `${database.metadata.name} has no member on port ${DEFAULT_PORT}`;
  return member.fsyncLocked ? `${member.name} is under fsyncLock, as during a snapshot` : null;
}

/** The problems that raise an alert although the application can write, such as failing backups. */
export function warningsOf(database: Database | undefined): readonly StatusProblem[] {
  const problems = database?.status?.problems ?? [];
  return problems.filter(({ code, message }, index) => {
    const info = problemInfo(code);
    const isFault = info?.alert !== undefined && info.source !== 'Health' && info.severity !== 'info';
    return isFault && problems.findIndex((other) => other.message === message) === index;
  });
}

export class HealthCheck {
  readonly #controlPlane: ControlPlane;
  readonly #agent: Local['agent'];
  readonly #dataDir: string;
  readonly #probe = new WriteProbe(systemClock);
  #loggedInAt = performance.now();
  #running: Promise<Health> | null = null;
  /** Set when the member first accepts writes. */
  #comparisonDeadline: Millis | undefined;

  constructor({ server, agent }: Local, dataDir: string) {
    this.#controlPlane = server.controlPlane;
    this.#agent = agent;
    this.#dataDir = dataDir;
  }

  /** Concurrent calls share one check. Never rejects. */
  run(): Promise<Health> {
    this.#running ??= bounded(systemClock, this.#check(), CHECK_LIMIT)
      .catch((failure) => unhealthy(`the check failed: ${asBelayError(failure).message}`))
      .finally(() => {
        this.#running = null;
      });
    return this.#running;
  }

  async #check(): Promise<Health> {
    const database = await servedDatabase(this.#controlPlane.store, this.#dataDir);
    if (database === null)
      return unhealthy('the database does not exist; restart the container to create it');
    const reason = unavailability(database);
    if (reason !== null) return unhealthy(reason);

    if (performance.now() - this.#loggedInAt > LOGIN_REUSE) {
      this.#probe.disconnect();
      this.#loggedInAt = performance.now();
    }
    const serviceId = database.status?.members?.find(({ port }) => port === DEFAULT_PORT)?.serviceId ?? '';
    const paths = layoutOf(path.join(this.#dataDir, 'agent')).service(serviceId);
    const config = decodeGoalConfig(readJson(paths.goalConfig));
    const writers: User[] = [];
    for (const user of await this.#usersOf(database)) {
      const { metadata, spec, status } = user;
      const result = await this.#probe.run(config, await this.#loginOf(database, user));
      const hasReason = status?.phase === 'Failed' || status?.phase === 'Pending';
      const failure = hasReason ? ` (${status.message})` : '';
      if (result.kind === 'failed')
        return unhealthy(`user ${spec.username} cannot write: ${result.message}${failure}`);
      if (result.kind === 'unknownUser' || status?.observedGeneration !== metadata.generation)
        return unhealthy(`MongoDBUser ${metadata.name} is not applied yet${failure}`);
      if (result.kind === 'writable') writers.push(user);
    }
    const { name } = database.metadata;
    if (writers.length === 0)
      return unhealthy(`no user may write to ${name}; declare a MongoDBUser with a role such as readWrite`);
    if (await this.#awaitsComparison(database)) return unhealthy(`comparing ${name} with its backups`);
    const names = writers.map(({ spec }) => spec.username).join(', ');
    return { healthy: true, message: `${names} can write to ${name}`, database, writers };
  }

  /** After a start, until the storage is known to have no later writes or the status reports them. */
  async #awaitsComparison(database: Database): Promise<boolean> {
    this.#comparisonDeadline ??= performance.now() + COMPARISON_WAIT;
    if (performance.now() >= this.#comparisonDeadline) return false;
    const name = database.status?.members?.find(({ port }) => port === DEFAULT_PORT)?.name ?? '';
    const { archive, comparison } = this.#agent.members().get(name)?.backup ?? {};
    if (archive !== undefined && archive.state !== 'stopped') {
      if (comparison === undefined || comparison.state === 'pending') return true;
      const state = await stateOf(this.#controlPlane, desiredFrom(database));
      if (state.earlierData?.outdated ?? outdatedDataIn(state, [comparison])) return true;
    }
    this.#comparisonDeadline = 0;
    return false;
  }

  /** The users of the file or, if no file was ever accepted, all. */
  async #usersOf({ metadata: { namespace, name } }: Database): Promise<readonly User[]> {
    const { declared } = readApplied(this.#dataDir);
    const isDeclared = ({ metadata }: User): boolean =>
      declared.length === 0 ||
      declared.some((key) => key.kind === 'MongoDBUser' && key.name === metadata.name);
    const users = await listAll(this.#controlPlane.store, 'MongoDBUser', { namespace });
    return users.filter((user) => user.spec.mongodbResourceRef.name === name && isDeclared(user));
  }

  /** Restrictions on a user's addresses may exclude the container itself. */
  async #loginOf(database: Database, { metadata, spec }: User): Promise<ProbedUser> {
    const { username, db, password } = await findLogin(this.#controlPlane, database, metadata.name);
    return { user: username, db, password: spec.authenticationRestrictions?.length ? null : password };
  }
}
