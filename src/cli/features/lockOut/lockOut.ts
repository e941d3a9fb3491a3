/** `belay lock-out`. */

import type { LockOut } from '../../../api/lockOut.ts';
import { tokenLines, userLines } from '../../../api/lockOutText.ts';
import { commandLine } from '../../../base/commandLine.ts';
import { usage } from '../../../base/error.ts';
import { formatCount } from '../../../base/units.ts';
import { type Context, inform, printData, structured } from '../../core/context.ts';
import { statusOf } from '../../core/display/status.ts';
import { EXIT, Exit, noChanges } from '../../core/exit.ts';
import type { WaitOptions } from '../../core/options.ts';
import { inLine } from '../../core/output.ts';
import { followed, outcome } from '../operations/commands.ts';

interface LockOutOptions extends WaitOptions {
  readonly user: readonly string[];
  readonly tokens: readonly string[];
  readonly replaceSecrets?: boolean;
  readonly plan?: boolean;
  readonly yes?: boolean;
}

/** Every other command authenticates with `--token`, so a token's value must not be taken for one to revoke. */
function checkOptions({ user, tokens, replaceSecrets }: LockOutOptions): void {
  if (user.length + tokens.length === 0)
    throw usage('nobody to lock out', 'pass --user NAME, --token ID or both; belay access lists them');
  if (replaceSecrets && tokens.length === 0)
    throw usage('--replace-secrets needs a token', 'pass --token ID');
  const [, id] = tokens.flatMap((token) => /^belay_[a-z]+_([0-9a-f]{16})/.exec(token) ?? []);
  if (id !== undefined)
    throw usage(
      '--token takes the id of the token to revoke, not its value',
      `to revoke this token, pass --token ${id}; to authenticate with it, set BELAY_TOKEN`,
    );
}

/** Exits with 1 if an old connection may still work. */
export async function lockOut(context: Context, options: LockOutOptions): Promise<void> {
  checkOptions(options);
  const { client, namespace, io } = context;
  const { tokens, plan = false, replaceSecrets = false } = options;
  const send = (users: readonly string[], replaces: boolean): Promise<LockOut> =>
    client.call('POST lock-outs', {
      body: { namespace, users, tokens, replaceSecrets: replaces },
      query: { dryRun: plan ? 'true' : undefined },
    });
  const print = (lines: readonly string[]): void => {
    if (!structured(context)) for (const line of lines) context.terminal.out(inLine(line));
  };
  const isSelf = tokens.length > 0 && !plan && tokens.includes((await client.call('GET whoami')).id ?? '');
  const result = await send(options.user, replaceSecrets);
  if (structured(context)) await printData(context, result);
  print([
    ...result.tokens.flatMap((token) => tokenLines(token, plan)),
    ...result.users.flatMap((user) => userLines(user, plan)),
  ]);

  let { users } = result;
  const isLeft = ({ namespace, user }: LockOut['tokens'][number]['secrets'][number]): boolean =>
    user !== undefined && !users.some((locked) => locked.namespace === namespace && locked.id === user);
  const left = result.tokens.flatMap(({ secrets }) => secrets).filter(isLeft).length;
  const question = `Replace ${formatCount(left, 'password')}, and end the connections of those users?`;
  // Only --replace-secrets replaces passwords without a question.
  const asks = left > 0 && !plan && !isSelf && !options.yes && !structured(context);
  if (asks && (await io.ask?.(question))) {
    const replaced = (await send([], true)).users;
    print(replaced.flatMap((user) => userLines(user, false)));
    users = [...users, ...replaced];
  } else if (left > 0) {
    const again = commandLine(
      'belay',
      'lock-out',
      ...tokens.flatMap((id) => ['--token', id]),
      '--replace-secrets',
    );
    inform(
      context,
      `to replace ${formatCount(left, 'password')} and end the connections of those users: ${again}`,
    );
  }
  if (plan) {
    inform(context, 'nothing was changed');
    if (users.length === 0 && result.tokens.every(({ wasRevoked }) => wasRevoked)) throw noChanges();
    return;
  }
  if (isSelf) inform(context, 'this was your own token, so further commands need another one');
  const isRotated = isSelf || !options.wait || (await awaitRotations(context, users, options, print));
  if (users.some(({ unconfirmed }) => unconfirmed.length > 0)) {
    context.terminal.err(
      'some connections may still work; when those members and their agents are back, run the command again',
    );
    throw new Exit(EXIT.failed);
  }
  if (!isRotated || users.some(({ failure }) => failure !== undefined)) throw new Exit(EXIT.failed);
}

async function awaitRotations(
  context: Context,
  users: LockOut['users'],
  { timeout }: WaitOptions,
  print: (lines: readonly string[]) => void,
): Promise<boolean> {
  let hasSucceeded = true;
  for (const [name, [user]] of Map.groupBy(users, ({ operation }) => operation)) {
    if (name === undefined || user === undefined) continue;
    const ended = await followed({ ...context, namespace: user.namespace }, name, timeout);
    print([outcome(ended)]);
    hasSucceeded &&= statusOf(ended).state === 'Succeeded';
  }
  return hasSucceeded;
}
