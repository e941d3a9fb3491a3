/** `belay reset-password`. */
import { belay } from '../../../base/commandLine.ts';
import { isQuoted } from '../../../model/input/secretText.ts';
import { type Context, inform, printData, structured } from '../../core/context.ts';
import { EXIT, Exit } from '../../core/exit.ts';
import { readSecretLines } from '../../core/input/secretInput.ts';
import { inLine } from '../../core/output.ts';

/** Applications may read the same file, so spaces and quotes stay in the password. */
async function readPassword({ io, terminal, quiet }: Context, file: string): Promise<string> {
  const [password] = await readSecretLines(file, io, 'password', 'password');
  if (!quiet && (password !== password.trim() || isQuoted(password)))
    terminal.err('warning: the spaces or quotes around the password are part of it');
  return password;
}

export async function resetPassword(
  context: Context,
  word: string,
  file: string | undefined,
  endConnections: boolean,
): Promise<void> {
  const { client, namespace, terminal } = context;
  const name = word.replace(/^mongodbusers?\//i, '');
  const body = {
    ...(file !== undefined && { password: await readPassword(context, file) }),
    ...(endConnections && { endConnections }),
  };
  const params = { ns: namespace, name };
  const result = await client.call('POST namespaces/{ns}/mongodbusers/{name}/password', { params, body });
  const { applied, unconfirmed } = result;
  if (structured(context)) await printData(context, result);
  else {
    const text = unconfirmed?.length === 0 ? ' password replaced, connections ended' : ' password replaced';
    terminal.out(`mongodbusers/${name}${context.output === 'name' ? '' : text}`);
    if (!applied)
      terminal.err(
        `warning: the old password works until MongoDB has the new one; see: ${belay(namespace, 'describe', 'mongodbuser', name)}`,
      );
    const again = belay(
      namespace,
      'reset-password',
      name,
      ...(file === undefined ? [] : ['--password-file', file]),
      '--end-connections',
    );
    if (!endConnections) inform(context, `open connections stay logged in; to end them: ${again}`);
  }
  for (const { member, reason } of unconfirmed ?? [])
    terminal.err(inLine(`connections may still work on ${member}: ${reason}`));
  if (unconfirmed?.length) throw new Exit(EXIT.failed);
}
