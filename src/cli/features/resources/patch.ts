import { usage } from '../../../base/error.ts';
import { parseDocuments } from '../../../model/input/yaml.ts';
import { isMap } from '../../../model/schema/paths.ts';
import { locate } from '../../core/connection/client.ts';
import { type Context, inform, namespaceFor, printResult, targetOf } from '../../core/context.ts';
import { confirm } from '../../core/input/confirm.ts';
import { inLine } from '../../core/output.ts';

/** `belay patch KIND NAME`. */
export async function patch(
  context: Context,
  words: readonly string[],
  text: string,
  yes: boolean,
): Promise<void> {
  const { client } = context;
  const { kind, name } = await targetOf(words);
  if (kind.kind === 'Secret') throw usage('a Secret cannot be patched', 'apply a Secret with the new values');
  const { documents, problems } = parseDocuments(Buffer.from(text), '--patch');
  const body = documents[0]?.value;
  if (problems.length > 0 || documents.length > 1 || !isMap(body))
    throw usage('the patch is not one JSON or YAML object', `for example: -p '{"spec":{"members":5}}'`);
  const { object, params } = locate(kind.plural, namespaceFor(context, kind), name);
  const plan = await client.call(`PATCH ${object}`, { params, body, query: { dryRun: 'plan' } });
  for (const { path, message } of plan.warnings) inform(context, inLine(`warning: ${path} ${message}`));
  if (plan.deletes !== undefined && !yes)
    await confirm(context, `change permanently deletes ${plan.deletes}`, 'add --yes');
  const what = `${kind.plural}/${name}`;
  await printResult(context, await client.call(`PATCH ${object}`, { params, body }), `${what} patched`, what);
}
