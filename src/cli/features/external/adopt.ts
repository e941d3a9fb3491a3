/** `belay adopt NAME`. Files are read here and sent to the control plane, which connects to the replica set. */

import { parse } from 'yaml';
import type { DiscoveryReport } from '../../../api/external.ts';
import { belay } from '../../../base/commandLine.ts';
import { hasBlocker } from '../../../base/findings.ts';
import { formatBytes } from '../../../base/units.ts';
import { kubectl } from '../../../model/remedies/kubectl.ts';
import { textAt } from '../../../model/schema/paths.ts';
import type { Context } from '../../core/context.ts';
import { asText, inLine, table } from '../../core/output.ts';
import { writeSecrets } from '../init/commands.ts';
import type { StorageOptions } from '../init/storage.ts';
import { type NewStorage, newStorageFor } from './adoptStorage.ts';
import { reportFindings } from './findings.ts';
import { readFile, readUri } from './input.ts';

interface AdoptOptions extends StorageOptions {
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
  const storage = await newStorageFor(context, name, options);
  const connectionString = await readUri(context, 'BELAY_ADOPT_URI');
  const backup = { storage: storage?.name ?? options.storage, isNew: storage !== null };
  const body = {
    name,
    watch: options.watch === true,
    ...(options.kubernetes && { kubernetes: true }),
    ...(options.backupsOnly
      ? { backupsOnly: backup }
      : backup.storage && { backup: { ...backup, storage: backup.storage } }),
    connectionString,
    keyfile,
    certificatePem,
    caPem: readFile('tlsCAFile', optionOf(connectionString, 'tlsCAFile')),
    clientPem: readFile('tlsCertificateKeyFile', optionOf(connectionString, 'tlsCertificateKeyFile')),
    saveSecrets: !options.dryRun,
  };
  const report = await client.call('POST namespaces/{ns}/discoveries', { params: { ns: namespace }, body });
  const isBlocked = hasBlocker(report.findings);
  if (storage !== null && !isBlocked && !options.dryRun)
    writeSecrets(
      storage.secretsFile,
      storage.secrets,
      'run this command in a directory that you can write to',
    );
  if (output === 'json')
    terminal.out(await asText({ ...report, ...(storage && { storage: parse(storage.document) }) }, 'json'));
  // A pipe into belay apply must not start what a blocker has stopped.
  else if (report.document !== null && !isBlocked)
    terminal.out(`${storage ? `${storage.document}---\n` : ''}${await asText(report.document, 'yaml')}`);
  reportFindings(context, summaryLines(report), report.findings, () =>
    nextSteps(report, namespace, options, storage),
  );
}

function summaryLines({ replicaSet: set, standalone }: DiscoveryReport): readonly string[] {
  if (standalone !== undefined) {
    const { address, host, version, dataBytes, takeover } = standalone;
    const summary = `Standalone server ${address} on host ${host}: MongoDB ${version}, ${formatBytes(dataBytes)} of data`;
    return [summary, `When you apply the document, ${takeover}.`, ''].map(inLine);
  }
  if (set === null) return [];
  return [
    inLine(
      `Replica set ${set.name}: FCV ${set.featureCompatibilityVersion}, TLS ${set.tlsMode}, ${formatBytes(set.dataBytes)} of data`,
    ),
    table(
      ['MEMBER', 'STATE', 'VOTES', 'VERSION'],
      set.members.map(({ host, state, votes, version = '-' }) => [host, state, String(votes), version]),
    ),
    '',
  ];
}

function nextSteps(
  { document, secrets, standalone }: DiscoveryReport,
  namespace: string,
  { watch, kubernetes, dryRun, backupsOnly, storage: storageName }: AdoptOptions,
  storage: NewStorage | null,
): string {
  if (kubernetes) return kubernetesSteps(document, namespace);
  if (dryRun)
    return 'No blockers. Run this command without --dry-run to store the Secrets that the document needs.';
  const files = [...(storage ? ['-f', storage.secretsFile] : []), '-f', 'FILE'];
  const [plan, apply] = ['plan', 'apply'].map((command) => belay(namespace, command, ...files));
  const stored = `The ${standalone ? 'server' : 'replica set'} is unchanged. Stored in Belay: Secret ${secrets.join(', ')}.`;
  // Only a database that already backs the replica set up needs no storage.
  if (backupsOnly && storage === null && storageName === undefined)
    return `${stored}\nThe database already exists. Apply the document only if you want its changes.`;
  return [
    stored,
    ...(storage
      ? [
          `Wrote ${storage.secretsFile}. Keep a copy in a safe place: no backup can be restored without its password.`,
        ]
      : []),
    watch
      ? `Save the document, and start watching with ${apply}.`
      : `Save the document, review ${plan}, and start with ${apply}.`,
  ].join('\n');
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
