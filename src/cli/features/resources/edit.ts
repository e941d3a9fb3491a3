/** `belay edit` and `belay patch`. An edit that is not applied stays in its file. */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import type { ApiObject } from '../../../api/objects.ts';
import type { PlanAnswer } from '../../../api/preview.ts';
import { equalValues } from '../../../base/equal.ts';
import { BelayError, hasCode, permanent, usage } from '../../../base/error.ts';
import { kindsOf } from '../../../base/losses.ts';
import { parseDocuments } from '../../../model/input/yaml.ts';
import { editable, sameDocument } from '../../../model/schema/editable.ts';
import { isMap, type Loose, mapAt, textAt } from '../../../model/schema/paths.ts';
import { locate } from '../../core/connection/client.ts';
import { type Context, inform, namespaceFor, printResult, targetOf, warn } from '../../core/context.ts';
import { isDocumentRefusal, noteText, report, reportOn, syntaxReports } from '../../core/display/reports.ts';
import { EXIT, Exit } from '../../core/exit.ts';
import {
  acceptLossQuery,
  askAboutRefused,
  canAsk,
  type LossOptions,
  warnOfLosses,
} from '../../core/input/losses.ts';
import { asText } from '../../core/output.ts';
import { planText } from '../preview/display.ts';

const HEADER =
  '# Save and close the editor to apply your changes. An unchanged or empty file cancels the edit.\n';
/** Status updates change the resourceVersion too. */
const WRITE_ATTEMPTS = 5;

interface Edit {
  readonly at: ReturnType<typeof locate>;
  readonly base: ApiObject;
  readonly file: string;
  readonly options: LossOptions;
}

export async function edit(context: Context, words: readonly string[], options: LossOptions): Promise<void> {
  const { client, terminal, io } = context;
  const { kind, name } = await targetOf(words);
  if (kind.kind === 'Secret')
    throw usage(
      'the values of a Secret cannot be read, so it cannot be edited',
      'apply a Secret with the new values',
    );
  const at = locate(kind.plural, namespaceFor(context, kind), name);
  const base = await client.call(`GET ${at.object}`, { params: at.params });
  const directory = mkdtempSync(path.join(os.tmpdir(), 'belay-edit-'));
  const file = path.join(directory, `${name}.yaml`);
  const original = `${HEADER}${await asText(editable(base), 'yaml')}\n`;
  writeFileSync(file, original);
  let result: Result;
  try {
    do {
      await runEditor(file, io.env);
      result = await save(context, { at, base, file, options });
    } while (result === 'refused' && (await io.ask?.('Edit it again?')));
    if (result === 'refused') throw new Exit(EXIT.refused);
  } catch (failure) {
    if (readFileSync(file, 'utf8') === original) rmSync(directory, { recursive: true });
    else terminal.err(`your edit was not applied; it is kept in ${file}`);
    throw failure;
  }
  rmSync(directory, { recursive: true });
  const what = `${kind.plural}/${name}`;
  if (result === 'unchanged') return printResult(context, base, `${what} unchanged`, what);
  await printResult(context, result, `${what} configured`, what);
}

async function runEditor(file: string, env: Context['io']['env']): Promise<void> {
  const editor = env['BELAY_EDITOR'] || env['VISUAL'] || env['EDITOR'] || 'vi';
  // The variable may have arguments, as in `code --wait`.
  const [code] = await once(
    spawn('/bin/sh', ['-c', `${editor} "$1"`, 'sh', file], { stdio: 'inherit' }),
    'exit',
  );
  if (code !== 0)
    throw usage(
      `the editor ${editor} ${code === 127 ? 'was not found' : 'failed'}`,
      'choose an editor with BELAY_EDITOR or EDITOR',
    );
}

type Result = ApiObject | 'unchanged' | 'refused';

async function save(context: Context, edit: Edit): Promise<Result> {
  const { documents, problems } = parseDocuments(readFileSync(edit.file), edit.file);
  const [document, second] = documents;
  if (problems.length > 0) {
    await report(context, syntaxReports(problems));
    return 'refused';
  }
  if (document === undefined || (second === undefined && equalValues(document.value, editable(edit.base))))
    return 'unchanged';
  const value = mapAt(document.value);
  try {
    if (second !== undefined || identity(value) !== identity(editable(edit.base)))
      throw new BelayError(
        'Invalid',
        'the file must keep its one document, with the same kind, name and namespace',
      );
    const plan = await context.client.call(`PUT ${edit.at.object}`, {
      params: edit.at.params,
      body: value,
      query: { dryRun: 'plan', ...accepting(value, edit.options.acceptLoss) },
    });
    for (const note of plan.warnings) inform(context, noteText(document, 'warning', note));
    const asks = canAsk(context, edit.options);
    if (asks && !(await accepts(context, plan))) return 'refused';
    const accepted = asks ? kindsOf(plan.losses ?? []) : edit.options.acceptLoss;
    const stored = await replace(context, edit, value, accepting(value, accepted));
    if (!asks) warnOfLosses(context, plan.losses);
    return stored;
  } catch (error) {
    if (!isDocumentRefusal(error) || error.code === 'Conflict') throw error;
    await report(context, [reportOn(document, context.namespace, error)]);
    return 'refused';
  }
}

type Acceptance = { readonly acceptLoss?: string | undefined };

/** Only the change of a MongoDB can be refused for a loss, so the routes of other kinds lack the parameter. */
const accepting = ({ kind }: { readonly kind?: unknown }, kinds: LossOptions['acceptLoss']): Acceptance =>
  kind === 'MongoDB' ? { acceptLoss: acceptLossQuery(kinds) } : {};

const identity = (document: Loose): string =>
  [document['kind'], textAt(document, 'metadata', 'namespace'), textAt(document, 'metadata', 'name')].join(
    '/',
  );

/** Asks about a change that interrupts something, would be blocked or loses something. */
async function accepts({ io, terminal }: Context, plan: PlanAnswer): Promise<boolean> {
  const harmless =
    !plan.losses?.length && plan.refusals.length === 0 && plan.steps.every(({ effect }) => effect === 'None');
  if (harmless) return true;
  terminal.err(planText(plan, true));
  return (await io.ask?.('Apply this change?')) === true;
}

async function replace(
  { client }: Context,
  { at, base }: Edit,
  document: Loose,
  query: Acceptance,
): Promise<ApiObject> {
  for (let attempt = 1; ; attempt++) {
    const current = await client.call(`GET ${at.object}`, { params: at.params });
    if (!sameDocument(base, current))
      throw permanent(
        'Conflict',
        `${base.kind} ${base.metadata.name} was changed while you edited it`,
        'edit it again, and copy your changes from the kept file',
      );
    const { resourceVersion } = current.metadata;
    const body = { ...document, metadata: { ...mapAt(document, 'metadata'), resourceVersion } };
    try {
      return await client.call(`PUT ${at.object}`, { params: at.params, body, query });
    } catch (error) {
      if (attempt === WRITE_ATTEMPTS || !hasCode(error, 'Conflict')) throw error;
    }
  }
}

/** `belay patch KIND NAME`. */
export async function patch(
  context: Context,
  words: readonly string[],
  text: string,
  options: LossOptions,
): Promise<void> {
  const { client } = context;
  const { kind, name } = await targetOf(words);
  if (kind.kind === 'Secret') throw usage('a Secret cannot be patched', 'apply a Secret with the new values');
  const { documents, problems } = parseDocuments(Buffer.from(text), '--patch');
  const body = documents[0]?.value;
  if (problems.length > 0 || documents.length > 1 || !isMap(body))
    throw usage('the patch is not one JSON or YAML object', `for example: -p '{"spec":{"members":5}}'`);
  const { object, params } = locate(kind.plural, namespaceFor(context, kind), name);
  const plan = await client.call(`PATCH ${object}`, {
    params,
    body,
    query: { dryRun: 'plan', ...accepting(kind, options.acceptLoss) },
  });
  for (const { path, message } of plan.warnings) warn(context, `${path} ${message}`);
  const query = accepting(kind, await askAboutRefused(context, plan.losses, options));
  warnOfLosses(
    context,
    plan.losses?.filter(({ refused }) => !refused),
  );
  const what = `${kind.plural}/${name}`;
  await printResult(
    context,
    await client.call(`PATCH ${object}`, { params, body, query }),
    `${what} patched`,
    what,
  );
}
