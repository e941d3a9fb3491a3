/** Runs one command within its time limit. */

import type { Clock } from '../../base/clock.ts';
import type { Millis } from '../../base/units.ts';
import type { CommandOutcome, DatabaseCommand } from '../../protocol/goalConfig.ts';
import { admin, type CommandContext, tryLogin } from '../core/database/commandContext.ts';
import { endpointOf, internalLogin, mayHaveHappened, refusal } from '../core/database/mongo.ts';
import { findFork } from '../features/backup/archive/fork.ts';
import { linkHistory } from '../features/backup/archive/link.ts';
import { runBackupDatabaseCommand } from '../features/backup/methods.ts';
import { initiate } from '../features/commands/initiate.ts';
import { reconfig, resizeOplog, rotateCertificates, setFcv, stepDown } from '../features/commands/members.ts';
import { reopenReplicaSet } from '../features/commands/reopen.ts';
import {
  checkSelection,
  dropData,
  dropIndexes,
  resetUsers,
  setDefaultConcerns,
  setWriteBlock,
  suspendUsers,
} from '../features/commands/restore.ts';
import { addShard, setBalancer } from '../features/commands/sharding.ts';
import { switchover } from '../features/commands/switchover.ts';
import { createFirstUser, reconcileUsers } from '../features/commands/users.ts';
import { restoreClusterSettings, restoreConfigSettings } from '../features/databaseSettings/commands.ts';
import { awaitMark, markOplog } from '../features/seeding/mark.ts';
import { changeShard } from '../features/shardRemoval/changeShard.ts';
import type { MemberFeatures } from './features.ts';

interface Context extends CommandContext {
  /** The features that keep the checks that outlast a command. */
  readonly features: Pick<MemberFeatures, 'dataChecks' | 'restoreChecks'>;
}

/**
 * The outcome, always: failures of server and driver become `refused` with their class, no answer in time or an
 * abort in between becomes `unknown`. Commands are idempotent, so an unknown one is asked again after a look. After an
 * abort (a newer epoch, S9) what was sent already is still waited for, so that it cannot land behind a newer effect.
 */
export async function runCommand(
  context: Omit<Context, 'signal'>,
  command: DatabaseCommand,
  options: { readonly timeoutMillis: Millis; readonly signal: AbortSignal; readonly clock: Clock },
): Promise<CommandOutcome> {
  const { clock, timeoutMillis } = options;
  const limit = new AbortController();
  const signal = AbortSignal.any([options.signal, limit.signal]);
  let cancel = (): void => {};
  const late = new Promise<CommandOutcome>((resolve) => {
    cancel = clock.at(clock.now() + timeoutMillis, () => {
      limit.abort(new Error('timed out'));
      resolve({ kind: 'unknown', message: `${command.kind} timed out after ${timeoutMillis} ms` });
    });
  });
  try {
    const outcome = await Promise.race([attempt({ ...context, signal }, command), late]);
    // A client whose first try found nobody never works again: where the server did not answer the next try has a new one.
    const answered = outcome.kind === 'done' || (outcome.kind === 'refused' && outcome.code !== null);
    if (!answered) context.clients.clear();
    // The driver does not log a connection in again after the server has logged it out.
    else if (outcome.kind === 'refused' && outcome.class === 'credentials' && 'as' in command)
      context.clients.discard(endpointOf(context.config), command.as ?? null);
    return outcome;
  } finally {
    cancel();
  }
}

async function attempt(context: Context, command: DatabaseCommand): Promise<CommandOutcome> {
  try {
    // Nothing is said to a stranger on the port, who could take it for anything.
    if (!context.ownsPort()) {
      const message = `this member's process is not listening on port ${context.config.port}`;
      return { kind: 'refused', code: null, codeName: 'PortTaken', message, class: 'transient' };
    }
    return await dispatch(context, command);
  } catch (failure) {
    if (context.signal.aborted) return { kind: 'unknown', message: 'the command was interrupted' };
    const refused = refusal(failure);
    // Looks and logins can be refused without doubt; a write that got no answer cannot.
    return mayHaveHappened(failure) && writes(command)
      ? { kind: 'unknown', message: refused.message }
      : refused;
  }
}

const writes = (command: DatabaseCommand): boolean =>
  command.kind === 'reconcileUsers' || command.kind === 'changeShard';

function dispatch(context: Context, command: DatabaseCommand): Promise<CommandOutcome> {
  switch (command.kind) {
    case 'initiate':
      return initiate(context, command.config);
    case 'createFirstUser':
      return createFirstUser(context, command.user);
    case 'reconcileUsers':
      return reconcileUsers(context, command);
    case 'verifyLogin':
      return tryLogin(context, command.as);
    case 'reconfig':
      return reconfig(context, command);
    case 'rotateCertificates':
      return rotateCertificates(context, command);
    case 'resizeOplog':
      return resizeOplog(context, command);
    case 'linkHistory':
      return linkHistory(
        { ...context, client: admin(context, internalLogin(context.config)).client },
        command,
      );
    case 'findFork':
      return findFork(admin(context, internalLogin(context.config)).client, command);
    case 'markOplog':
      return markOplog(context, command.primary);
    case 'awaitMark':
      return awaitMark(context, command.mark);
    case 'suspendUsers':
      return suspendUsers(context, command);
    case 'checkSelection':
      return checkSelection(context, command);
    case 'setWriteBlock':
      return setWriteBlock(context, command);
    case 'setDefaultConcerns':
      return setDefaultConcerns(context, command);
    case 'restoreConfigSettings':
      return restoreConfigSettings(context, command);
    case 'restoreClusterSettings':
      return restoreClusterSettings(context, command);
    case 'dropIndexes':
      return dropIndexes(context, command);
    case 'checkRestore':
      return context.features.restoreChecks.poll(context, command);
    case 'dropData':
      return dropData(context, command);
    case 'resetUsers':
      return resetUsers(context, command);
    case 'reopenReplicaSet':
      return reopenReplicaSet(context, command);
    case 'setFcv':
      return setFcv(context, command);
    case 'stepDown':
      return stepDown(context, command);
    case 'switchover':
      return switchover(context, command);
    case 'checkData':
      return context.features.dataChecks.poll(context, command);
    case 'addShard':
      return addShard(context, command);
    case 'changeShard':
      return changeShard(context, command);
    case 'setBalancer':
      return setBalancer(context, command);
    default:
      return runBackupDatabaseCommand(context, command);
  }
}
