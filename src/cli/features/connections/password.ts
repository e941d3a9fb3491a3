/** `belay reset-password`. */
import { belay } from '../../../base/commandLine.ts';
import { type Context, printData, structured } from '../../core/context.ts';
import { readSecretLine } from '../../core/input/secretInput.ts';

export async function resetPassword(context: Context, word: string, file: string | undefined): Promise<void> {
  const { client, namespace, terminal } = context;
  const name = word.replace(/^mongodbusers?\//i, '');
  const body = file === undefined ? {} : { password: await readSecretLine(file, context.io, 'password') };
  const params = { ns: namespace, name };
  const result = await client.call('POST namespaces/{ns}/mongodbusers/{name}/password', { params, body });
  if (structured(context)) return printData(context, result);
  terminal.out(`mongodbusers/${name}${context.output === 'name' ? '' : ' password replaced'}`);
  if (!result.applied)
    terminal.err(
      `warning: the old password works until MongoDB has the new one; see: ${belay(namespace, 'describe', 'mongodbuser', name)}`,
    );
}
