/** Runs the CLI in process against an in-memory control plane on a real port. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type Io, sleep } from '../../../src/cli/core/io.ts';
import { run } from '../../../src/cli/main.ts';
import { type ApiRig, makeApi } from '../server/rig.ts';

export interface Ran {
  readonly code: number;
  readonly out: string;
  readonly err: string;
}
export interface RunOptions {
  readonly env?: Readonly<Record<string, string>>;
  readonly stdin?: string | Iterable<Uint8Array>;
  /** Both outputs are terminals. */
  readonly tty?: boolean;
  readonly ask?: (question: string) => Promise<boolean>;
  readonly prompt?: Io['prompt'];
  readonly signal?: AbortSignal;
  /** A second Ctrl-C. */
  readonly insist?: AbortSignal;
  /** Replaces real sleeping. */
  readonly sleep?: Io['sleep'];
  readonly fetch?: typeof fetch;
  readonly now?: () => number;
  /** Receives each chunk of output. */
  readonly onText?: (text: string) => void;
}

/** Runs one command line with only the given environment and input. */
/** Collects the output in `output`. */
export function scriptedIo(options: RunOptions = {}, output = { out: '', err: '' }): Io {
  const never = new AbortController().signal;
  return {
    env: options.env ?? {},
    out: (text) => {
      output.out += text;
      options.onText?.(text);
    },
    err: (text) => {
      output.err += text;
      options.onText?.(text);
    },
    outIsTty: options.tty === true,
    errIsTty: options.tty === true,
    columns: 120,
    rows: 40,
    stdin: () => (typeof options.stdin === 'string' ? [Buffer.from(options.stdin)] : (options.stdin ?? [])),
    ask: options.ask ?? null,
    ...(options.prompt && { prompt: options.prompt }),
    interrupted: () => options.signal ?? never,
    interruptedAgain: () => options.insist ?? never,
    sleep: options.sleep ?? sleep,
    now: options.now ?? (() => Date.now()),
    fetch: options.fetch,
  };
}

export async function belay(args: readonly string[], options: RunOptions = {}): Promise<Ran> {
  const output = { out: '', err: '' };
  const code = await run(args, scriptedIo(options, output));
  return { code, ...output };
}

export interface CliRig {
  readonly api: ApiRig;
  readonly url: string;
  readonly dir: string;
  /** Runs a subcommand as an admin. */
  readonly belay: (args: readonly string[], options?: RunOptions) => Promise<Ran>;
  /** Writes a file to the scratch directory and returns its path. */
  readonly file: (name: string, text: string) => string;
  readonly close: () => Promise<void>;
}

export async function makeCli(...args: Parameters<typeof makeApi>): Promise<CliRig> {
  const api = await makeApi(...args);
  const url = await api.app.listen({ host: '127.0.0.1', port: 0 });
  const dir = mkdtempSync(join(tmpdir(), 'belay-cli-'));
  const env = {
    BELAY_SERVER: url,
    BELAY_TOKEN: api.token.admin,
    XDG_CONFIG_HOME: join(dir, 'config'),
    XDG_CACHE_HOME: join(dir, 'cache'),
  };
  return {
    api,
    url,
    dir,
    belay: (words, options = {}) =>
      belay(words, { now: () => api.clock.now(), ...options, env: { ...env, ...options.env } }),
    file: (name, text) => {
      const path = join(dir, name);
      writeFileSync(path, text);
      return path;
    },
    close: async () => {
      await api.close();
      rmSync(dir, { recursive: true, force: true });
    },
  };
}

export const ORDERS_YAML = `apiVersion: belay.dev/v1
kind: MongoDB
metadata:
  name: orders
spec:
  type: ReplicaSet
  version: 8.0.32-14
  members: 3
`;

export const USER_YAML = `apiVersion: belay.dev/v1
kind: MongoDBUser
metadata:
  name: orders-app
spec:
  username: app
  db: admin
  mongodbResourceRef: { name: orders }
  roles: [{ name: readWrite, db: shop }]
`;
