import { spawn } from 'node:child_process';
import { createHash, X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import type { Connection } from '../../../api/connections.ts';
import { attempt } from '../../../base/attempt.ts';
import { belay } from '../../../base/commandLine.ts';
import { BelayError, permanent, usage } from '../../../base/error.ts';
import { type Context, databaseName, printData, structured, warn } from '../../core/context.ts';
import { EXIT, Exit } from '../../core/exit.ts';

interface ConnectOptions {
  readonly print?: boolean;
  readonly public?: boolean;
  readonly user?: string;
  /** A file with the client's key and certificate. */
  readonly certificate?: string;
}

/** `belay connect`: prints the string (`--print`) or starts mongosh, whose password never appears in its arguments. */
export async function connect(
  context: Context,
  word: string,
  userArguments: readonly string[],
  options: ConnectOptions,
): Promise<void> {
  const name = databaseName(word);
  const resource = 'namespaces/{ns}/mongodb/{name}/connection';
  const params = { ns: context.namespace, name };
  const connection =
    options.user === undefined
      ? await context.client.call(`GET ${resource}`, { params })
      : await context.client.call(`POST ${resource}`, { params, body: { user: options.user } });
  const uri =
    withCa(
      options.public ? publicConnection(context, name, connection) : connection,
      connection.tls ? cacheCaFile(connection.caPem, context.io.env) : null,
    ) + certificateOption(connection, options.certificate);
  if (connection.username !== undefined && uri.includes('authMechanism=MONGODB-X509') && !context.quiet) {
    const pem = options.certificate && readFileSync(options.certificate, 'utf8');
    const problem = loginProblem(pem, connection.username);
    if (problem !== undefined) context.terminal.err(`warning: ${problem}`);
  }
  if (connection.warning !== undefined) warn(context, connection.warning);
  if (structured(context)) await printData(context, { ...connection, connectionString: uri });
  else if (options.print) context.terminal.out(uri);
  else throw new Exit(await startShell(context, name, uri, userArguments));
}

function certificateOption({ tls }: Connection, file: string | undefined): string {
  if (file === undefined) return '';
  if (tls && existsSync(file)) return `&tlsCertificateKeyFile=${encodeURIComponent(path.resolve(file))}`;
  throw usage(
    tls ? `${file} does not exist` : 'the database does not use TLS',
    tls ? 'create it with belay certificate issue' : 'omit --certificate',
  );
}

function publicConnection({ namespace }: Context, name: string, connection: Connection): Connection {
  const connectionString = connection.publicConnectionString;
  if (connectionString !== undefined) return { ...connection, connectionString };
  throw permanent(
    'NotExposed',
    `${name} has no public address`,
    `set spec.exposure, then check the Exposed condition: ${belay(namespace, 'describe', 'mongodb', name)}`,
  );
}

/** Adds `tlsCAFile`, so that the string works as it is. */
export function withCa(
  connection: Pick<Connection, 'connectionString' | 'tls'>,
  caFile: string | null,
): string {
  if (!connection.tls || caFile === null) return connection.connectionString;
  return `${connection.connectionString}${connection.connectionString.includes('?') ? '&' : '?'}tlsCAFile=${encodeURIComponent(caFile)}`;
}

type Env = Readonly<Record<string, string | undefined>>;

/** Writes the CA certificate to the cache directory, named by its hash, and returns the path. */
export function cacheCaFile(caPem: string, env: Env = process.env): string {
  const directory = path.join(
    env['XDG_CACHE_HOME'] || path.join(env['HOME'] || os.homedir(), '.cache'),
    'belay',
  );
  const file = path.join(
    directory,
    `ca-${createHash('sha256').update(caPem).digest('hex').slice(0, 12)}.pem`,
  );
  if (!existsSync(file)) {
    mkdirSync(directory, { recursive: true });
    const temporary = `${file}.${process.pid}`;
    writeFileSync(temporary, caPem, { mode: 0o644 });
    renameSync(temporary, file);
  }
  return file;
}

/** Returns the exit code of mongosh. */
async function startShell(
  { namespace, io: { env } }: Context,
  name: string,
  uri: string,
  userArguments: readonly string[],
): Promise<number> {
  // A private script file keeps the password out of argv.
  const directory = mkdtempSync(path.join(os.tmpdir(), 'belay-'));
  const script = path.join(directory, 'connect.js');
  writeFileSync(script, `db = connect(${JSON.stringify(uri)});\n`, { mode: 0o600 });
  // mongosh handles Ctrl-C. Exiting here would leave the file with the password behind.
  const ignore = (): void => {};
  for (const signal of ['SIGINT', 'SIGQUIT'] as const) process.on(signal, ignore);
  try {
    const { BELAY_TOKEN: _, ...environment } = env;
    const shell = spawn('mongosh', ['--nodb', '--quiet', ...shellArguments(script, userArguments)], {
      stdio: 'inherit',
      env: environment,
    });
    const forward = (): void => void shell.kill('SIGTERM');
    process.once('SIGTERM', forward);
    const [code] = await once(shell, 'exit').catch((cause) =>
      Promise.reject(shellError(namespace, name, cause)),
    );
    process.off('SIGTERM', forward);
    return code ?? EXIT.failed;
  } finally {
    for (const signal of ['SIGINT', 'SIGQUIT'] as const) process.off(signal, ignore);
    rmSync(directory, { recursive: true, force: true });
  }
}

/**
 * Makes mongosh run the connection script first. It runs `--eval` before files, so with the user's arguments the
 * script is loaded by an `--eval` too. The shell stays open unless those arguments include code to run.
 */
export function shellArguments(script: string, userArguments: readonly string[]): readonly string[] {
  if (userArguments.length === 0) return ['--shell', script];
  const hasCode = userArguments.some((word) => /^(--eval|--file|-f)\b/.test(word) || !word.startsWith('-'));
  return ['--eval', `load(${JSON.stringify(script)})`, ...(hasCode ? [] : ['--shell']), ...userArguments];
}

const shellError = (namespace: string, name: string, cause: NodeJS.ErrnoException): BelayError =>
  cause.code === 'ENOENT'
    ? permanent(
        'NoShell',
        'mongosh is not installed',
        `install it, or print the connection string for another client: ${belay(namespace, 'connect', name, '--print')}`,
      )
    : new BelayError('NoShell', `cannot start mongosh: ${cause.message}`, { retry: 'never', cause });

/** Why an X.509 user cannot log in with this PEM file. Drivers report only a failed handshake or login. */
export function loginProblem(pem: string | undefined, username: string): string | undefined {
  if (pem === undefined) return `${username} logs in with a certificate; add --certificate FILE`;
  const subject = attempt(() => new X509Certificate(pem).subject.split('\n').reverse().join(','), undefined);
  if (subject === undefined || !pem.includes('PRIVATE KEY-----'))
    return 'the file of --certificate must contain both the private key and the certificate, in PEM format';
  if (subject === username) return undefined;
  return `the certificate's subject is ${subject}, but the username is ${username}; they must match, in the same order`;
}
