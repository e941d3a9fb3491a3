/**
 * Models of the agent's database commands. Like the real ones they are idempotent, and return `unknown` if the reply to
 * a write is lost.
 */

import type { Refusal } from '../../simulator/src/member/types.ts';
import { refused, whenStale } from '../../src/agent/core/database/refusals.ts';
import { isInstalled, termOf } from '../../src/agent/features/commands/members.ts';
import { sameRefs, sameRole } from '../../src/agent/features/commands/users.ts';
import { Secret } from '../../src/base/secret.ts';
import { SECOND } from '../../src/base/units.ts';
import type { ReplSetConfig } from '../../src/protocol/facts.ts';
import type { CommandOutcome, Login, ManagedUser, MemberCommand } from '../../src/protocol/goalConfig.ts';
import type { Change, StoredUser } from './data.ts';
import { switchover } from './extended/switchover.ts';
import type { Answer, Mongod } from './mongod.ts';
import { machineConfig, plainConfig } from './observer.ts';
import type { Timeline } from './timeline.ts';

export interface CommandContext {
  readonly mongod: Mongod;
  readonly timeline: Timeline;
  /** False after the timeout or a newer epoch. */
  readonly alive: () => boolean;
  /** Whether this member's host reaches another member. */
  readonly reaches: (host: string) => boolean;
  readonly newSetId: () => string;
  readonly followsHistories?: boolean | undefined;
}
type Done = (outcome: CommandOutcome) => void;
type Of<K extends MemberCommand['kind']> = Extract<MemberCommand, { kind: K }>;

export const done = (result: Readonly<Record<string, unknown>> = {}): CommandOutcome => ({
  kind: 'done',
  result,
});
export const unknown = (message: string): CommandOutcome => ({ kind: 'unknown', message });

export const byServer = ({ code, codeName, message }: Refusal): CommandOutcome =>
  refused(code, codeName, message);

/** The connection failed before any write was sent. */
export const noServer = (codeName = 'MongoNetworkError'): CommandOutcome => ({
  kind: 'refused',
  code: null,
  codeName,
  message: 'the member does not answer',
  class: 'transient',
});

const KEYFILE: Login = { user: '__system', db: 'local', password: new Secret('') };

/** Runs one command, and calls `end` once. */
export function runCommand(context: CommandContext, command: MemberCommand, end: Done): void {
  if (context.mongod.phase !== 'listening') {
    end(noServer());
    return;
  }
  switch (command.kind) {
    case 'initiate':
      initiate(context, command.config, end);
      return;
    case 'createFirstUser':
      createFirstUser(context, command.user, end);
      return;
    case 'reconcileUsers':
      reconcileUsers(context, command, end);
      return;
    case 'resetUsers':
      reconcileUsers(context, { ...command, kind: 'reconcileUsers', as: KEYFILE }, end);
      return;
    case 'reopenReplicaSet':
      if (context.followsHistories) raise(context, command.epoch, () => reopen(context, command.remove, end));
      else reopen(context, command.remove, end);
      return;
    case 'verifyLogin':
      end(login(context.mongod, command.as) ?? done());
      return;
    case 'reconfig':
      reconfig(context, command, end);
      return;
    case 'setFcv':
      setFcv(context, command, end);
      return;
    case 'stepDown':
      stepDown(context, command, end);
      return;
    case 'switchover':
      switchover(context, command, end);
      return;
    case 'resizeOplog':
      end(login(context.mongod, command.as) ?? resizeOplog(context.mongod, command.sizeMB));
      return;
    case 'setDefaultConcerns':
      setDefaultConcerns(context, command, end);
      return;
    default:
      end(refused(59, 'CommandNotFound', `no such command: ${(command as { kind: string }).kind}`));
  }
}

// ── the replica set ────────────────────────────────────────────────────────────────────────────────────────────────

function initiate(context: CommandContext, config: ReplSetConfig, end: Done): void {
  const { mongod, reaches, newSetId } = context;
  const existing = existingConfig(mongod, config);
  if (existing !== null) {
    end(existing);
    return;
  }
  const missing = config.members.find(({ host }) => !reaches(host));
  if (missing !== undefined) {
    end(refused(74, 'NodeNotFound', `${missing.host} cannot be reached from here`));
    return;
  }
  const document = machineConfig(config);
  mongod.command({ kind: 'initiate', document, newSetId: newSetId() }, (answer) => {
    if (answer.kind === 'done') end(done({ initiated: true }));
    else if (answer.kind === 'lost') end(unknown('the connection broke'));
    else if (answer.refusal.code !== 23) end(byServer(answer.refusal));
    else
      end(
        existingConfig(mongod, config) ?? refused(109, 'ConfigurationInProgress', 'another one is under way'),
      );
  });
}

/** Null if the member has no configuration yet. */
function existingConfig(mongod: Mongod, config: ReplSetConfig): CommandOutcome | null {
  const current = mongod.machine.config;
  if (current === null) return null;
  const hosts = (c: { readonly members: readonly { readonly host: string }[] }): string =>
    c.members
      .map((m) => m.host)
      .sort()
      .join();
  const same = current.setName === config._id && hosts(current) === hosts(config);
  return same
    ? done({ initiated: false, already: true })
    : refused(23, 'AlreadyInitialized', `already initialized as ${current.setName}`);
}

function reconfig(context: CommandContext, command: Of<'reconfig'>, end: Done): void {
  const { mongod } = context;
  const problem = login(mongod, command.as);
  if (problem !== null) {
    end(problem);
    return;
  }
  const force = command.force === true;
  const stored = (): ReplSetConfig | null => {
    const now = mongod.machine.config === null ? null : plainConfig(mongod.machine.config);
    return now !== null && isInstalled(now, command.config, force) ? now : null;
  };
  const before = stored();
  if (before !== null) {
    end(done({ already: true, ...termOf(before) }));
    return;
  }
  const document = machineConfig(command.config);
  const options = {
    force,
    maxTimeMillis: command.maxTimeMillis,
    explicitDefault: mongod.data.defaultWriteConcern !== null,
    defaultMode: null,
    jump: force ? 10_000 : 0,
  };
  mongod.command({ kind: 'reconfig', document, options }, (answer) => {
    const { version } = command.config;
    const after = stored();
    if (answer.kind === 'done') end(done({ version, ...termOf(after) }));
    else if (answer.kind === 'lost') end(unknown('the connection broke'));
    else if (!/failed to propagate/.test(answer.refusal.message)) end(whenStale(byServer(answer.refusal)));
    else end(after === null ? unknown(answer.refusal.message) : done({ version, ...termOf(after) }));
  });
}

/** Simulated clients remember no terms, so only the membership changes. */
function reopen(context: CommandContext, hosts: readonly string[], end: Done): void {
  const { mongod } = context;
  const config = mongod.machine.config && plainConfig(mongod.machine.config);
  const members = config?.members.filter(({ host }) => !hosts.includes(host)) ?? [];
  const finish: Done = (outcome) => end(outcome.kind === 'done' ? (notPrimary(mongod) ?? outcome) : outcome);
  if (config === null || members.length === config.members.length) finish(done());
  else
    reconfig(
      context,
      {
        kind: 'reconfig',
        as: KEYFILE,
        config: { ...config, members },
        maxTimeMillis: WRITE_LIMIT,
        force: true,
      },
      finish,
    );
}

/** Raises the version of the configuration, and then the term. */
function raise(context: CommandContext, epoch: number, then: () => void): void {
  const { mongod, timeline } = context;
  const { config, term } = mongod.machine;
  const raiseTerm = (): void => {
    mongod.raiseTerm(epoch);
    timeline.after(SECOND, then);
  };
  if (config === null || !mongod.writable || term >= epoch) then();
  else if (config.version >= epoch) raiseTerm();
  else {
    const raised = { ...plainConfig(config), version: epoch };
    reconfig(
      context,
      { kind: 'reconfig', as: KEYFILE, config: raised, maxTimeMillis: WRITE_LIMIT },
      raiseTerm,
    );
  }
}

function setFcv({ mongod, timeline }: CommandContext, command: Of<'setFcv'>, end: Done): void {
  const problem = notPrimary(mongod) ?? login(mongod, command.as);
  if (problem !== null) {
    end(problem);
    return;
  }
  if (mongod.data.fcv === command.version) {
    end(done({ already: true }));
    return;
  }
  mongod.write({ kind: 'fcv', version: command.version }, timeline.now + WRITE_LIMIT, (answer) => {
    if (answer.kind === 'done') end(done({ version: command.version }));
    else end(answer.kind === 'lost' ? unknown('the connection broke') : byServer(answer.refusal));
  });
}

function resizeOplog({ data }: Mongod, sizeMB: number): CommandOutcome {
  data.oplogSizeMB = sizeMB;
  return done();
}

function setDefaultConcerns(
  { mongod, timeline }: CommandContext,
  { concerns }: Of<'setDefaultConcerns'>,
  end: Done,
): void {
  const { w } = concerns['defaultWriteConcern'] as { readonly w: string | number };
  mongod.write({ kind: 'defaultWriteConcern', w }, timeline.now + WRITE_LIMIT, (answer) => {
    if (answer.kind === 'done') end(done());
    else end(answer.kind === 'lost' ? unknown('the connection broke') : byServer(answer.refusal));
  });
}

function stepDown(context: CommandContext, command: Of<'stepDown'>, end: Done): void {
  const { mongod } = context;
  const problem = login(mongod, command.as);
  if (problem !== null) {
    end(problem);
    return;
  }
  if (!mongod.writable) {
    end(done({ already: true }));
    return;
  }
  const { forSeconds: secs, catchUpSeconds: catchUpSecs } = command;
  mongod.command({ kind: 'stepDown', secs, catchUpSecs, force: false }, (answer) => {
    if (answer.kind === 'done') end(done());
    else if (answer.kind === 'lost') end(unknown('the connection broke'));
    else if (answer.refusal.code === 10107) end(done({ already: true }));
    else end(byServer(answer.refusal));
  });
}

// ── users ──────────────────────────────────────────────────────────────────────────────────────────────────────────

const nameOf = ({ user, db }: { readonly user: string; readonly db: string }): string => `${db}.${user}`;

/** Null if the credentials are valid on this member. */
export function login({ data, phase }: Mongod, as: Login): CommandOutcome | null {
  if (phase !== 'listening') return noServer();
  if (as.user === KEYFILE.user) return null;
  const known = data.users.get(nameOf(as));
  return known !== undefined && known.password === as.password.reveal()
    ? null
    : refused(18, 'AuthenticationFailed', 'Authentication failed.');
}

const notPrimary = (mongod: Mongod): CommandOutcome | null => {
  if (mongod.phase !== 'listening') return noServer();
  return mongod.writable ? null : refused(10107, 'NotWritablePrimary', 'this member is not the primary');
};

function createFirstUser({ mongod, timeline }: CommandContext, user: ManagedUser, end: Done): void {
  const elsewhere = notPrimary(mongod);
  if (elsewhere !== null) {
    end(elsewhere);
    return;
  }
  const check = (): void => {
    const as = { user: user.user, db: user.db, password: user.password as Login['password'] };
    end(login(mongod, as) ?? done({ created: false, already: true }));
  };
  if (mongod.data.users.size > 0) {
    check();
    return;
  }
  mongod.write({ kind: 'user', user: stored(user) }, timeline.now + WRITE_LIMIT, (answer) => {
    if (answer.kind === 'done') end(done({ created: true }));
    else if (answer.kind === 'refused') end(byServer(answer.refusal));
    else check();
  });
}

/** The timeout of a majority write. */
const WRITE_LIMIT = 60_000;

const stored = (user: ManagedUser): StoredUser => ({
  name: nameOf(user),
  password: user.password?.reveal() ?? null,
  roles: user.roles,
});

function reconcileUsers(context: CommandContext, command: Of<'reconcileUsers'>, end: Done): void {
  const { mongod, alive, timeline } = context;
  const problem = notPrimary(mongod) ?? login(mongod, command.as);
  if (problem !== null) {
    end(problem);
    return;
  }
  const todo = changes(mongod, command);
  const next = (): void => {
    const change = todo.shift();
    if (change === undefined) {
      end(done());
      return;
    }
    if (!alive()) {
      end(unknown('it was cut off'));
      return;
    }
    mongod.write(change, timeline.now + WRITE_LIMIT, (answer: Answer) => {
      if (answer.kind === 'done') next();
      else end(answer.kind === 'lost' ? unknown('the connection broke') : byServer(answer.refusal));
    });
  };
  next();
}

/** The writes that are needed. The order of roles is ignored. */
function changes({ data }: Mongod, command: Of<'reconcileUsers'>): Change[] {
  const found: Change[] = [];
  for (const role of command.roles) {
    const known = data.roles.get(`${role.db}.${role.role}`);
    const authenticationRestrictions = [known?.authenticationRestrictions ?? []];
    if (known === undefined || !sameRole({ ...known, authenticationRestrictions }, role))
      found.push({ kind: 'role', role });
  }
  for (const user of command.users) {
    const known = data.users.get(nameOf(user));
    const wanted = stored(user);
    const same = known?.password === wanted.password && sameRefs(known.roles, wanted.roles);
    if (!same) found.push({ kind: 'user', user: wanted });
  }
  for (const user of command.drop) {
    if (data.users.has(nameOf(user))) found.push({ kind: 'dropUser', name: nameOf(user) });
  }
  return found;
}
