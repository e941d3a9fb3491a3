/** `belay adopt NAME`. Files are read here and sent to the control plane, which connects to the replica set. */
import type { DiscoveryReport } from '../../../api/external.ts';
import { belay } from '../../../base/commandLine.ts';
import { formatBytes } from '../../../base/units.ts';
import { kubectl } from '../../../model/remedies/kubectl.ts';
import { textAt } from '../../../model/schema/paths.ts';
import type { Context } from '../../core/context.ts';
import { EXIT, Exit } from '../../core/exit.ts';
import { asText, inLine, table } from '../../core/output.ts';
import { countBlockers, findingLines } from './findings.ts';
import { readFile, readUri } from './input.ts';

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
  const connectionString = await readUri(context, 'BELAY_ADOPT_URI');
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
  const blockers = countBlockers(report.findings);
  if (output === 'json') terminal.out(await asText(report, 'json'));
  else {
    // A pipe into belay apply must not start what a blocker has stopped.
    if (report.document !== null && blockers === 0) terminal.out(await asText(report.document, 'yaml'));
    if (!context.quiet || blockers > 0) terminal.err(describe(report, namespace, options).join('\n'));
  }
  if (blockers > 0) throw new Exit(EXIT.refused);
}

function describe(
  report: DiscoveryReport,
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
  const apply = belay(namespace, 'apply', '-f', 'FILE');
  const next = (): string =>
    kubernetes
      ? kubernetesSteps(report.document, namespace)
      : dryRun
        ? 'No blockers. Run this command without --dry-run to store the Secrets that the document needs.'
        : `The replica set is unchanged. Stored in Belay: Secret ${secrets.join(', ')}.\n${
            watch
              ? `Save the document, and start watching with ${apply}.`
              : `Save the document, review ${belay(namespace, 'plan', '-f', 'FILE')}, and start with ${apply}.`
          }`;
  return [...summary, ...findingLines(findings, next)];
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
