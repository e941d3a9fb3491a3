/** `belay reset-password`. */
import { belay } from '../../../base/commandLine.ts';
import { isQuoted } from '../../../model/input/secretText.ts';
import { type Context, printData, structured } from '../../core/context.ts';
import { readSecretLines } from '../../core/input/secretInput.ts';

/** Applications may read the same file, so spaces and quotes stay in the password. */
async function readPassword({ io, terminal, quiet }: Context, file: string): Promise<string> {
  const [password] = await readSecretLines(file, io, 'password', 'password');
  if (!quiet && (password !== password.trim() || isQuoted(password)))
    terminal.err('warning: the spaces or quotes around the password are part of it');
  return password;
}

export async function resetPassword(context: Context, word: string, file: string | undefined): Promise<void> {
  const { client, namespace, terminal } = context;
  const name = word.replace(/^mongodbusers?\//i, '');
  const body = file === undefined ? {} : { password: await readPassword(context, file) };
  const params = { ns: namespace, name };
  const result = await client.call('POST namespaces/{ns}/mongodbusers/{name}/password', { params, body });
  if (structured(context)) return printData(context, result);
  terminal.out(`mongodbusers/${name}${context.output === 'name' ? '' : ' password replaced'}`);
  if (!result.applied)
    terminal.err(
      `warning: the old password works until MongoDB has the new one; see: ${belay(namespace, 'describe', 'mongodbuser', name)}`,
    );
}
