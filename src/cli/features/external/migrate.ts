/** `belay migrate NAME`. Files are read here and sent to the control plane, which connects to the source. */
import type { InspectionReport } from '../../../api/external.ts';
import { belay } from '../../../base/commandLine.ts';
import { formatBytes, formatCount, formatDuration } from '../../../base/units.ts';
import { feedText, SOURCE_TOPOLOGIES } from '../../../model/display/migration.ts';
import { kubectl } from '../../../model/remedies/kubectl.ts';
import { textAt } from '../../../model/schema/paths.ts';
import type { Context } from '../../core/context.ts';
import { asText, asYamlStream, inLine, table } from '../../core/output.ts';
import { reportFindings } from './findings.ts';
import { readFile, readUri } from './input.ts';

const URI_VARIABLE = 'BELAY_MIGRATE_URI';

interface MigrateOptions {
  readonly include?: string[];
  readonly exclude?: string[];
  readonly sourceCa?: string;
  readonly sourceCertificate?: string;
  readonly version?: string;
  /** The control plane checks these numbers. */
  readonly shards?: number;
  readonly members?: number;
  readonly kubernetes?: boolean;
  readonly dryRun?: boolean;
}

export async function migrate(context: Context, name: string, options: MigrateOptions): Promise<void> {
  const { client, namespace, terminal, output } = context;
  const { version, shards, members, kubernetes } = options;
  const body = {
    name,
    caPem: readFile('--source-ca', options.sourceCa),
    clientPem: readFile('--source-certificate', options.sourceCertificate),
    connectionString: await readUri(context, URI_VARIABLE),
    includeDatabases: options.include,
    excludeDatabases: options.exclude,
    version,
    shards,
    members,
    kubernetes,
    saveSecrets: !options.dryRun,
  };
  const report = await client.call('POST namespaces/{ns}/inspections', { params: { ns: namespace }, body });
  if (output === 'json') terminal.out(await asText(report, 'json'));
  else if (report.documents.length > 0) terminal.out(await asYamlStream(report.documents));
  reportFindings(context, summaryLines(report), report.findings, () =>
    nextSteps(report, namespace, name, options),
  );
}

function summaryLines({ source, estimate, notCopied }: InspectionReport): readonly string[] {
  if (source === null || estimate === null) return [];
  const { databases, databaseCount } = source;
  const rows = databases.map(({ name, collections, documents, dataBytes }) => [
    name,
    String(collections),
    String(documents),
    formatBytes(dataBytes),
  ]);
  return [
    inLine(
      `${SOURCE_TOPOLOGIES[source.topology]}, MongoDB ${source.version}: ${formatBytes(source.dataBytes)} of documents and ${formatBytes(source.indexBytes)} of indexes`,
    ),
    table(['DATABASE', 'COLLECTIONS', 'DOCUMENTS', 'SIZE'], rows),
    ...(databaseCount > rows.length
      ? [`and ${formatCount(databaseCount - rows.length, 'other database')}`]
      : []),
    '',
    table(null, [
      ['Change feed', feedText(source)],
      ['Estimated duration', `${formatDuration(estimate.durationMillis)} (${estimate.durationBasis})`],
      ['Estimated downtime', `${formatDuration(estimate.downtimeMillis)} (${estimate.downtimeBasis})`],
    ]),
    '',
    'Not copied:',
    ...notCopied.flatMap(({ message, fix }) => [inLine(`- ${message}`), inLine(`    ${fix}`)]),
    '',
  ];
}

function nextSteps(
  report: InspectionReport,
  namespace: string,
  name: string,
  options: MigrateOptions,
): string {
  if (options.kubernetes) return kubernetesSteps(report, namespace, name, options);
  if (options.dryRun)
    return 'No blockers. Run this command without --dry-run to store the Secret that the document needs.';
  const hasFeed = report.source?.feed !== 'none';
  return [
    `The source is unchanged. Stored in Belay: Secret ${report.secrets.join(', ')}. Save the documents, and then:`,
    table(null, [
      [hasFeed ? '  start' : '  stop the writes, and start', belay(namespace, 'apply', '-f', 'FILE')],
      ['  wait', belay(namespace, 'wait', 'mongodb', name, '--for', 'CaughtUp', '--timeout', '24h')],
      [hasFeed ? '  stop the writes, and finish' : '  finish', belay(namespace, 'cutover', name)],
    ]),
  ].join('\n');
}

/** The control plane has no access to Kubernetes, so the user creates the Secrets. */
function kubernetesSteps(
  { documents }: InspectionReport,
  namespace: string,
  name: string,
  { sourceCa, sourceCertificate }: MigrateOptions,
): string {
  const files = Object.entries({
    connectionString: '/dev/stdin',
    'ca.crt': sourceCa,
    'client.pem': sourceCertificate,
  });
  const create = kubectl(
    namespace,
    ...[
      'create',
      'secret',
      'generic',
      textAt(documents[0], 'spec', 'migration', 'secretRef', 'name') ?? name,
    ],
    ...files.flatMap(([key, file]) => (file === undefined ? [] : `--from-file=${key}=${file}`)),
  );
  const passwords = documents.length > 1 ? ", and the users' password Secrets" : '';
  return [
    `The source is unchanged. Save the resources, create the TLS Secrets with the prefix tls${passwords}, and start:`,
    `  printenv ${URI_VARIABLE} | ${create}`,
    `  ${kubectl(namespace, 'apply', '-f', 'FILE')}`,
    'When the condition CaughtUp is True, stop the writes, and create an Operation of type Cutover.',
  ].join('\n');
}
