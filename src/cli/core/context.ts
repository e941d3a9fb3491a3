import { type BelayError, usage } from '../../base/error.ts';
import { isNamed, KIND_NAMES } from '../../model/kinds/kindNames.ts';
import { ApiClient, serverUrl } from './connection/client.ts';
import { findToken, readProfile } from './connection/profile.ts';
import type { Io } from './io.ts';
import { asText, inLine, type Terminal, terminalOf } from './output.ts';

/** The options of every subcommand. They can precede or follow it. */
export interface GlobalOptions {
  readonly namespace?: string | undefined;
  readonly output?: string;
  readonly server?: string | undefined;
  readonly token?: string;
  readonly caFile?: string;
  readonly color?: boolean;
  readonly quiet?: boolean;
}

export const OUTPUTS = ['table', 'wide', 'json', 'yaml', 'name'] as const;
export type Output = (typeof OUTPUTS)[number];

/** The dependencies and settings of a subcommand. */
export interface Context {
  readonly client: ApiClient;
  readonly namespace: string;
  readonly terminal: Terminal;
  readonly output: Output;
  readonly quiet: boolean;
  readonly io: Io;
  readonly now: () => number;
}

/** The default address of `belay up`. */
export const DEFAULT_SERVER = 'http://127.0.0.1:7717';

/** Options override the environment, which overrides the profile. */
export function makeContext(options: GlobalOptions, io: Io): Context {
  const { env } = io;
  const profile = readProfile(env);
  const server = serverUrl(
    options.server ?? (env['BELAY_SERVER'] || undefined) ?? profile?.server ?? DEFAULT_SERVER,
  );
  // The profile's token is sent only to the profile's server.
  const own = profile !== null && serverUrl(profile.server) === server ? profile : null;
  const caFile = options.caFile ?? (env['BELAY_CA_FILE'] || undefined) ?? own?.caFile;
  return {
    client: new ApiClient(server, () => findToken(options.token, env, own), { fetcher: io.fetch, caFile }),
    namespace: options.namespace ?? (env['BELAY_NAMESPACE'] || undefined) ?? 'default',
    terminal: terminalOf(io, options.color === false),
    output: (options.output ?? 'table') as Output,
    quiet: options.quiet === true,
    io,
    now: io.now,
  };
}

/** `json` or `yaml`; null for the other formats. */
export const structured = (context: Pick<Context, 'output'>): 'json' | 'yaml' | null =>
  context.output === 'json' || context.output === 'yaml' ? context.output : null;

/** Prints progress, a warning or advice to stderr, unless `--quiet` is set. */
export function inform({ quiet, terminal }: Context, text: string): void {
  if (!quiet) terminal.err(text);
}

/** Prints a warning on one line, unless `--quiet` is set. */
export const warn = (context: Context, text: string): void => inform(context, inLine(`warning: ${text}`));

/** Prints a value as YAML under `-o yaml`, and otherwise as JSON. */
export const printData = async (context: Context, value: unknown): Promise<void> =>
  context.terminal.out(await asText(value, structured(context) ?? 'json'));

/** Prints a result in the requested format: the value, its name or names, or the text. */
export async function printResult(
  context: Context,
  value: unknown,
  text: string,
  name: string | readonly string[] = text,
): Promise<void> {
  if (structured(context)) return printData(context, value);
  for (const line of context.output === 'name' ? [name].flat() : [text]) context.terminal.out(line);
}

/** The name of a database, given as `orders` or as `mongodb/orders`, the form that commands print. */
export const databaseName = (word: string): string => word.replace(/^(mongodb|mdb)\//i, '');

/** A kind of the API schema, or Secret. */
export interface ApiKind {
  readonly kind: string;
  readonly plural: string;
  readonly namespaced: boolean;
}

const SECRET: ApiKind = { kind: 'Secret', plural: 'secrets', namespaced: true };

/** Accepts a kind, plural, singular or short name in any case. Throws `Usage` with a suggestion. */
export async function kindOf(name: string): Promise<ApiKind> {
  if (/^secrets?$/i.test(name)) return SECRET;
  const info = Object.values(KIND_NAMES).find((each) => isNamed(each, name));
  if (info !== undefined)
    return { kind: info.kind, plural: info.plural, namespaced: info.scope === 'namespace' };
  const { explain, KINDS } = await import('../../model/index.ts');
  const explanation = explain(name.replaceAll('.', ' '));
  throw usage(
    explanation.kind === 'unknown' ? explanation.message : `unknown kind ${name}`,
    `kinds: ${[...KINDS.map((k) => k.plural), SECRET.plural].join(', ')}`,
  );
}

/** Null for a kind that is not namespaced. */
export const namespaceFor = (context: Context, kind: ApiKind): string | null =>
  kind.namespaced ? context.namespace : null;

/** Parses `KIND NAME…` or `KIND/NAME…`. */
export async function targetsOf(
  words: readonly string[],
): Promise<{ readonly kind: ApiKind; readonly names: readonly string[] }> {
  const [first = '', ...rest] = words;
  if (!first.includes('/')) {
    if (rest.some((word) => word.includes('/'))) throw mixedKindsError();
    return { kind: await kindOf(first), names: rest };
  }
  const pairs = words.map((word) => word.split('/'));
  if (pairs.some((pair) => pair.length !== 2 || pair.includes(''))) throw mixedKindsError();
  const kinds = await Promise.all(pairs.map(([kind = '']) => kindOf(kind)));
  const [kind] = kinds;
  if (kind === undefined || kinds.some((k) => k.kind !== kind.kind)) throw mixedKindsError();
  return { kind, names: pairs.map(([, name = '']) => name) };
}

/** Like `targetsOf`, for exactly one object. */
export async function targetOf(
  words: readonly string[],
): Promise<{ readonly kind: ApiKind; readonly name: string }> {
  const { kind, names } = await targetsOf(words);
  const [name, ...more] = names;
  if (name === undefined || more.length > 0)
    throw usage(
      name === undefined ? `no ${kind.plural} specified` : 'only one object can be specified',
      `use KIND NAME or KIND/NAME, for example ${kind.plural}/NAME`,
    );
  return { kind, name };
}

const mixedKindsError = (): BelayError =>
  usage(
    'expected KIND NAME… or KIND/NAME…, all of the same kind',
    'for example: belay get mongodb orders   or   belay get mongodb/orders',
  );
