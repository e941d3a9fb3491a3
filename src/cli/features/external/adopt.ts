/** `belay adopt NAME`. Files are read here and sent to the control plane, which connects to the replica set. */
import { readFileSync, statSync } from 'node:fs';
import type { DiscoveryReport } from '../../../api/external.ts';
import { belay } from '../../../base/commandLine.ts';
import { usage } from '../../../base/error.ts';
import { formatBytes, formatCount, KIB } from '../../../base/units.ts';
import { kubectl } from '../../../model/remedies/kubectl.ts';
import { textAt } from '../../../model/schema/paths.ts';
import type { Context } from '../../core/context.ts';
import { EXIT, Exit } from '../../core/exit.ts';
import { asText, inLine, table } from '../../core/output.ts';

const MAX_FILE = 256 * KIB;

interface AdoptOptions {
  readonly watch?: boolean;
  readonly kubernetes?: boolean;
  readonly keyfile?: string;
  readonly certificate?: string;
  readonly dryRun?: boolean;
}

export async function discover(context: Context, name: string, options: AdoptOptions): Promise<void> {
  const { client, namespace, terminal, output } = context;
  const keyfile = readFile('--keyfile', options.keyfile);
  const certificatePem = readFile('--certificate', options.certificate);
  const connectionString = await readUri(context);
  const body = {
    name,
    watch: options.watch === true,
    // An older control plane refuses the field.
    ...(options.kubernetes && { kubernetes: true }),
    connectionString,
    keyfile,
    certificatePem,
    caPem: readFile('tlsCAFile', optionOf(connectionString, 'tlsCAFile')),
    clientPem: readFile('tlsCertificateKeyFile', optionOf(connectionString, 'tlsCertificateKeyFile')),
    saveSecrets: !options.dryRun,
  };
  const report = await client.call('POST namespaces/{ns}/discoveries', { params: { ns: namespace }, body });
  const blockers = report.findings.filter(({ level }) => level === 'blocker').length;
  if (output === 'json') terminal.out(await asText(report, 'json'));
  else {
    // A pipe into belay apply must not start what a blocker has stopped.
    if (report.document !== null && blockers === 0) terminal.out(await asText(report.document, 'yaml'));
    if (!context.quiet || blockers > 0)
      terminal.err(describe(report, blockers, namespace, options).join('\n'));
  }
  if (blockers > 0) throw new Exit(EXIT.refused);
}

function describe(
  report: DiscoveryReport,
  blockers: number,
  namespace: string,
  { watch, kubernetes, dryRun }: AdoptOptions,
): readonly string[] {
  const { replicaSet: set, findings, secrets } = report;
  const summary =
    set === null
      ? []
      : [
          inLine(
            `Replica set ${set.name}: FCV ${set.featureCompatibilityVersion}, TLS ${set.tlsMode}, ${formatBytes(set.dataBytes)} of data`,
          ),
          table(
            ['MEMBER', 'STATE', 'VOTES', 'VERSION'],
            set.members.map(({ host, state, votes, version = '-' }) => [host, state, String(votes), version]),
          ),
          '',
        ];
  const listed = findings.flatMap(({ level, code, message, fix }) => [
    inLine(`${level} ${code}: ${message}`),
    inLine(`  fix: ${fix}`),
  ]);
  const apply = belay(namespace, 'apply', '-f', 'FILE');
  const next =
    blockers > 0
      ? `Fix ${formatCount(blockers, 'blocker')} and run this command again. Nothing was changed.`
      : kubernetes
        ? kubernetesSteps(report.document, namespace)
        : dryRun
          ? 'No blockers. Run this command without --dry-run to store the Secrets that the document needs.'
          : `The replica set is unchanged. Stored in Belay: Secret ${secrets.join(', ')}.\n${
              watch
                ? `Save the document, and start watching with ${apply}.`
                : `Save the document, review ${belay(namespace, 'plan', '-f', 'FILE')}, and start with ${apply}.`
            }`;
  return [...summary, ...listed, ...(listed.length > 0 ? [''] : []), next];
}

/** The control plane has no access to Kubernetes, so the user creates the Secrets. */
function kubernetesSteps(resource: unknown, namespace: string): string {
  const key = textAt(resource, 'spec', 'adoption', 'keyFileSecretRef', 'name');
  const prefix = textAt(resource, 'spec', 'security', 'certsSecretPrefix');
  const create = (name: string, ...keys: readonly string[]): string =>
    kubectl(namespace, 'create', 'secret', 'generic', name, ...keys.map((one) => `--from-file=${one}=FILE`));
  const commands = [
    key && create(key, 'keyfile'),
    prefix &&
      create(`${prefix}-${textAt(resource, 'metadata', 'name')}-cert`, 'tls.crt', 'tls.key', 'ca.crt'),
    kubectl(namespace, 'apply', '-f', 'FILE'),
  ].flatMap((command) => (command ? `  ${command}` : []));
  return [
    'The replica set is unchanged. Save the resource, create its Secrets, and start:',
    ...commands,
  ].join('\n');
}

function optionOf(uri: string, name: string): string | undefined {
  const query = new URLSearchParams(uri.slice(uri.lastIndexOf('?') + 1).replaceAll('+', '%2B'));
  return [...query].find(([key]) => key.toLowerCase() === name.toLowerCase())?.[1];
}

function readFile(option: string, file: string | undefined): string | undefined {
  if (file === undefined) return undefined;
  try {
    const stats = statSync(file);
    if (stats.size > MAX_FILE || stats.isCharacterDevice()) throw new Error('it is not a small file');
    return readFileSync(file, 'utf8');
  } catch (cause) {
    throw usage(
      `cannot read ${option} ${file}: ${(cause as Error).message}`,
      'give the path of a readable copy on this machine',
    );
  }
}

/** Never an argument, which other users of the machine could read. The prompt does not echo. */
async function readUri({ io }: Context): Promise<string> {
  const given = io.env['BELAY_ADOPT_URI']?.trim();
  if (given) return given;
  const typed = await io.prompt?.('Connection string (not shown)', true).catch(() => '');
  if (typed) return typed;
  throw usage(
    'no connection string was given',
    'set BELAY_ADOPT_URI, such as mongodb://USER:PASSWORD@db1:27017,db2:27017/',
  );
}
