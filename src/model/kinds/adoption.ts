/** The takeover of a replica set that Belay did not create. */
import { z } from 'zod';
import { LAST_PORT, splitHostPort } from '../../base/address.ts';
import type { Problem } from '../../base/error.ts';
import { seriesOf } from '../mongodb/series.ts';
import {
  checkedText,
  type DeepReadonly,
  durationWithin,
  secretKeyReference,
  someText,
} from '../schema/fields.ts';
import { isIpv6 } from '../schema/network.ts';
import { booleanAt, isMap, type Loose, listAt, mapAt, numberAt, textAt, valueAt } from '../schema/paths.ts';
import { backupsOnlyProblems, isBackupsOnlySpec, mayReturnToBackupsOnly } from './backupsOnly.ts';

export const replicaSetNameSchema = checkedText('rs0', (text) =>
  /^[^/\p{Cc}]{1,255}$/u.test(text) ? undefined : 'must have 1 to 255 characters, and no slash',
);

export const hostPortText = (): z.ZodString =>
  checkedText('db1.example.com:27017', (text) => {
    const [, ipv6, port] = /^(?:\[(.+)\]|[\w.-]{1,253}):(\d{1,5})$/.exec(text) ?? [];
    const valid = Number(port) > 0 && Number(port) <= LAST_PORT && (ipv6 === undefined || isIpv6(ipv6));
    return valid ? undefined : 'must be a host and a port, such as "db1.example.com:27017"';
  });

export const adoptionSchema = z.strictObject({
  seeds: z
    .array(hostPortText())
    .min(1, { error: 'must list at least one member' })
    .max(50, { error: 'can list at most 50 members' })
    .describe(
      'Existing members as host:port. The first healthy one stays until belay adopt finish, so start with those in your connection strings.',
    ),
  keyFileSecretRef: secretKeyReference('keyfile')
    .optional()
    .describe(
      'Secret with the content of the existing keyfile. Omit it if the members authenticate with X.509.',
    ),
  standalone: z
    .strictObject({
      host: someText().describe("The Host on the server's machine."),
      username: someText().describe('A user with the role root, with which the agent inspects the server.'),
      db: someText().default('admin').describe('Authentication database of that user.'),
      passwordSecretKeyRef: secretKeyReference('password').describe("Secret with that user's password."),
    })
    .optional()
    .describe(
      "The only seed is a standalone server. One member takes its place, on the server's files and its port. Needs members: 1 until the adoption is finished.",
    ),
  backupsOnly: z
    .boolean()
    .optional()
    .describe(
      'Only add one hidden member without a vote, and take backups from it. Needs members: 1 and backup.recoveryWindow. Remove it to adopt the replica set with the same backups.',
    ),
  withoutBackups: z
    .boolean()
    .optional()
    .describe(
      "Adopt a replica set that has its own PBM although spec.backup is not set. That PBM's backups stop when the primary moves.",
    ),
  defaultWriteConcern: z
    .literal([1, 'majority'], { error: 'must be 1 or majority' })
    .optional()
    .describe(
      'Default write concern to set: 1 or majority. If omitted, the current one is kept, and made explicit if removing an arbiter would change it.',
    ),
  minOplogWindow: durationWithin('0s', '720h')
    .optional()
    .describe(
      'The votes move only when the oplog of every new member covers this time, so that change streams can resume from that far back. If omitted, they move at once, with a warning.',
    ),
});
export type AdoptionSpec = DeepReadonly<z.output<typeof adoptionSchema>>;

export const ADOPTION_STAGES = [
  'Checking',
  'BackupsOnly',
  'Moving',
  'AwaitingFinish',
  'Finishing',
  'Finished',
  'Aborting',
  'Aborted',
] as const;
export type AdoptionStage = (typeof ADOPTION_STAGES)[number];

const clientFields = {
  address: z.string().describe('IP address of the client.'),
  application: z.string().optional().describe('Application or driver name that the client sent.'),
};

export const adoptionStatusSchema = z.strictObject({
  stage: z.enum(ADOPTION_STAGES).describe('Stage of the adoption. During Checking, the set is unchanged.'),
  externalMembers: z
    .array(z.string())
    .describe('Members of the replica set that Belay does not run, as host:port.'),
  dataPath: z
    .string()
    .optional()
    .describe('The data directory of a standalone server, on which the first member runs.'),
  clients: z
    .array(
      z.strictObject({
        ...clientFields,
        connected: z.boolean().describe('False if it connected in the last hour and has disconnected.'),
      }),
    )
    .optional()
    .describe('Clients of the seed during AwaitingFinish. Absent if the seed does not respond.'),
  directClients: z
    .array(z.strictObject({ ...clientFields, member: z.string().describe('The member, as host:port.') }))
    .optional()
    .describe(
      'Until the first vote moves: clients that are connected to only one old member, and may not follow the replica set.',
    ),
  differences: z
    .array(z.string())
    .optional()
    .describe(
      'During AwaitingFinish, the settings in which the new members differ from the old primary. Absent if they were not compared.',
    ),
});

const hasKey = (spec: Loose): boolean => valueAt(spec, ['adoption', 'keyFileSecretRef']) !== undefined;

const STANDALONE = 'spec.adoption.standalone';

export const isStandaloneSpec = (spec: unknown): boolean =>
  valueAt(spec, ['adoption', 'standalone']) !== undefined;

function standaloneProblems(spec: Loose): readonly Problem[] {
  const { seeds: _, standalone: __, ...others } = mapAt(spec, 'adoption');
  const problems = Object.keys(others).map((field) => ({
    path: `spec.adoption.${field}`,
    message: `cannot be combined with ${STANDALONE}`,
  }));
  if (listAt(spec, 'adoption', 'seeds').length > 1)
    problems.push({ path: 'spec.adoption.seeds', message: `must list only the server of ${STANDALONE}` });
  if (textAt(spec, 'platform') === 'kubernetes')
    problems.push({ path: STANDALONE, message: 'is not supported on Kubernetes; use spec.migration' });
  return problems;
}

/** Until the finish, the files of a standalone server are the only data, so that the server can return to them. `before` is null for a new database. */
export function standaloneChangeProblems(before: unknown, next: Loose): readonly Problem[] {
  const stage = textAt(before, 'status', 'adoption', 'stage') ?? 'Checking';
  if (stage === 'Finished') return [];
  const problems: Problem[] = [];
  const refuse = (path: string, message: string): void => void problems.push({ path, message });
  const old = before === null ? next : mapAt(before, 'spec');
  const place = (spec: Loose): string =>
    `${textAt(spec, 'adoption', 'standalone', 'host')} ${listAt(spec, 'adoption', 'seeds')}`;
  if (
    isStandaloneSpec(old) !== isStandaloneSpec(next) ||
    (isStandaloneSpec(old) && place(old) !== place(next))
  )
    refuse(STANDALONE, 'cannot name another server; run belay adopt abort, and adopt that one');
  if (!isStandaloneSpec(next)) return problems;
  if (numberAt(next, 'members') !== 1) refuse('spec.members', 'must be 1 until belay adopt finish');
  const { port } = splitHostPort(String(listAt(next, 'adoption', 'seeds')[0]));
  if ((numberAt(next, 'port') ?? port) !== port)
    refuse(
      'spec.port',
      `must be ${port} or omitted, because the member keeps the port of the standalone server`,
    );
  return problems;
}

export function adoptionProblems(spec: Loose): readonly Problem[] {
  const platform = textAt(spec, 'platform') ?? 'hosts';
  // In pods, the automation config names the replica set.
  const problems = (platform === 'kubernetes' ? ['replicaSetName'] : ['replicaSetName', 'adoption'])
    .filter((field) => platform !== 'hosts' && spec[field] !== undefined)
    .map((field) => ({ path: `spec.${field}`, message: `is not supported on platform ${platform}` }));
  const usesX509 = textAt(spec, 'security', 'authentication', 'internalCluster') === 'X509';
  if (isStandaloneSpec(spec)) problems.push(...standaloneProblems(spec));
  else if (isMap(spec['adoption']) && !hasKey(spec) && !usesX509)
    problems.push({
      path: 'spec.adoption.keyFileSecretRef',
      message:
        'is required, unless the members use X.509 and spec.security.authentication.internalCluster says so',
    });
  if (isMap(spec['adoption']) && spec['dataSource'] !== undefined)
    problems.push({
      path: 'spec.adoption',
      message: 'cannot be combined with spec.dataSource: an adopted database keeps its data',
    });
  return [...problems, ...backupsOnlyProblems(spec)];
}

/** External members share the replica set until the adoption ends, and Belay cannot change them. */
export function adoptionChangeProblems(before: Loose, next: Loose): readonly Problem[] {
  const old = mapAt(before, 'spec');
  const problems: Problem[] = [];
  const refuse = (field: string, message: string): void =>
    void problems.push({ path: `spec.${field}`, message });
  const [was, is] = [old, next].map(
    (spec) => textAt(spec, 'replicaSetName') ?? textAt(before, 'metadata', 'name'),
  );
  if (was !== is) refuse('replicaSetName', `cannot be changed once created (currently ${was})`);
  if (old['adoption'] === undefined) {
    if (next['adoption'] !== undefined)
      refuse('adoption', 'cannot be added to an existing database; adopt the replica set under a new name');
    return problems;
  }
  const stage = textAt(before, 'status', 'adoption', 'stage') ?? 'Checking';
  if (isBackupsOnlySpec(next) && !isBackupsOnlySpec(old) && !mayReturnToBackupsOnly(before))
    refuse(
      'adoption.backupsOnly',
      "cannot be set after Belay's members have got votes; unless the adoption is finished, run belay adopt abort and adopt the replica set again",
    );
  if (stage === 'Finished') return problems;
  const until =
    'until the adoption ends with belay adopt finish or belay adopt abort, or on Kubernetes with an Operation';
  if (next['adoption'] === undefined) refuse('adoption', `cannot be removed ${until}`);
  else if (hasKey(old) !== hasKey(next))
    refuse('adoption.keyFileSecretRef', `cannot be added or removed ${until}`);
  if (booleanAt(next, 'suspend') === true) refuse('suspend', `cannot be set ${until}`);
  // The member of a backups-only adoption follows the owner's upgrades and TLS changes.
  if (stage === 'Checking' || (stage === 'BackupsOnly' && isBackupsOnlySpec(next))) return problems;
  const mode = ['security', 'tls', 'mode'];
  if (valueAt(old, mode) !== valueAt(next, mode)) refuse(mode.join('.'), `cannot be changed ${until}`);
  if (seriesOf(textAt(old, 'version') ?? '') !== seriesOf(textAt(next, 'version') ?? ''))
    refuse('version', `cannot change to another release series ${until}`);
  return problems;
}
