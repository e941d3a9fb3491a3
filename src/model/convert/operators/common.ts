/** Conversions that MongoDBCommunity and PerconaServerMongoDB share. They return templates for `render`. */
import { resolveVersion } from '../../mongodb/catalog.ts';
import { flattenConfig, managedKey, unclearKeyProblems } from '../../mongodb/managedKeys.ts';
import { MINIMUM_MEMORY, memoryText, STARTS_WITH } from '../../mongodb/minimumMemory.ts';
import { isDnsLabel } from '../../schema/network.ts';
import { type Loose, mapAt } from '../../schema/paths.ts';
import { parseBytes } from '../../schema/quantity.ts';
import { Field, render } from './field.ts';

/** A belay.dev/v1 object, and the section of the source that declares it. */
export interface Draft {
  readonly kind: 'MongoDB' | 'MongoDBUser' | 'BackupStorage';
  readonly name: string;
  readonly source: Field;
  readonly spec: Loose;
}

/** A valid name. One that had to be changed gets a checksum, so that different names stay different. */
export function objectName(text: string): string {
  if (isDnsLabel(text)) return text;
  const checksum = [...text].reduce((sum, c) => (Math.imul(sum, 31) + (c.codePointAt(0) ?? 0)) >>> 0, 0);
  const words =
    text
      .toLowerCase()
      .slice(0, 50)
      .match(/[a-z0-9]+/g) ?? [];
  return [...words, checksum.toString(36)].join('-');
}

/** The hosts may not offer the patch release that an image had. */
export function versionOf(field: Field, series: string): Field {
  if (resolveVersion(series).kind !== 'refused')
    field.warn(`runs as the best available Percona Server or MongoDB Community build of series ${series}`);
  return field.derive(series);
}

export function userOf(database: string, user: Field, more: Loose = {}): Draft {
  const [username, db, secret] = [user.at('name'), user.at('db'), user.at('passwordSecretRef')];
  const authDb = db.text() || 'admin';
  if (authDb === '$external') secret.ignore('users of $external have no password');
  else if (!secret.isSet)
    secret.warn('is not set, so Belay generates a new password; belay connect shows it');
  const key = secret.at('key');
  return {
    kind: 'MongoDBUser',
    name: objectName(`${database}-${authDb}-${username.text() ?? ''}`),
    source: user,
    spec: {
      username,
      db: db.derive(authDb),
      mongodbResourceRef: { name: database },
      passwordSecretKeyRef:
        authDb === '$external'
          ? undefined
          : { name: secret.at('name'), key: key.accept('') ? undefined : key },
      roles: user.at('roles'),
      ...more,
    },
  };
}

/** Limits take precedence over requests. */
export function resourcesOf(resources: Field, product: keyof typeof MINIMUM_MEMORY = 'mongod'): Loose {
  const amount = (name: string): Field => {
    const [limit, request] = [resources.at(`limits.${name}`), resources.at(`requests.${name}`)];
    if (limit.isSet && !request.accept(limit.value)) request.ignore('the limit applies');
    return quantity(limit.isSet ? limit : request);
  };
  return { cpu: amount('cpu'), memory: atLeast(amount('memory'), product) };
}

/** Other operators' examples have less memory than Belay accepts. */
function atLeast(memory: Field, product: keyof typeof MINIMUM_MEMORY): Field {
  if (typeof memory.value !== 'string') return memory;
  const size = parseBytes(memory.value);
  if (!size.ok || size.value < STARTS_WITH || size.value >= MINIMUM_MEMORY[product]) return memory;
  const minimum = memoryText(MINIMUM_MEMORY[product]);
  memory.warn(`is raised to ${minimum}, because ${product} can stall with ${memory.value}`);
  return memory.derive(minimum);
}

const quantity = (field: Field): Field =>
  typeof field.value === 'number' ? field.derive(String(field.value)) : field;

export const storageOf = (claim: Field): Loose => ({
  size: quantity(claim.at('resources.requests.storage')),
  class: claim.at('storageClassName'),
});

/** The Secret's prefix if it is named as Belay expects. Otherwise Belay issues the certificates. */
export function certificatePrefix(database: string, secret: Field): Field | undefined {
  const [name, suffix] = [secret.text(), `-${database}-cert`];
  if (name?.endsWith(suffix)) return secret.derive(name.slice(0, -suffix.length));
  secret.warn(
    `Belay issues new certificates, so clients must trust its CA; to supply one that covers the new hosts, name its Secret PREFIX${suffix}`,
  );
  return undefined;
}

/** Managed options that can be left out without weakening the database. Validation refuses the others. */
const DISPENSABLE =
  /^(systemLog\.|processManagement\.|net\.(bindIp|ipv6|unixDomainSocket)|storage\.dbPath|replication\.|security\.(keyFile|authorization)|sharding\.)/;

/** The options of a configuration by dotted name. */
export function optionsOf(config: Field): Record<string, Field> {
  if (config.entries().length === 0) return {};
  for (const { key, message } of unclearKeyProblems(config.value))
    config.derive(undefined, key).refuse(message);
  const options = flattenConfig(mapAt(config.value)).flatMap(([key, value]) => {
    const option = config.derive(value, key);
    if (key === 'storage.engine' && value === 'wiredTiger') return [];
    if (managedKey(key) === undefined || !DISPENSABLE.test(key)) return [[key, option] as const];
    option.ignore(
      key === 'security.authorization' ? 'authentication is always enabled' : 'Belay manages this option',
    );
    return [];
  });
  return Object.fromEntries(options);
}

/** A template of one memberConfig entry. */
export type Member = Loose & { readonly votes?: unknown; readonly priority?: unknown };

/** Takes the vote from the last voters until an odd number of at most seven remains. */
export function withValidVotes(members: readonly Member[], size: Field): readonly Member[] {
  const voters = members.filter(({ votes }) => render(votes) !== 0);
  const allowed = Math.min(7, voters.length - 1 + (voters.length % 2));
  // Members that can become primary keep their votes first.
  const surplus = voters
    .toSorted((a, b) => Number(isElectable(b)) - Number(isElectable(a)))
    .slice(Math.max(0, allowed));
  if (surplus.length > 0)
    size.warn(
      `only ${allowed} of ${members.length} members vote: a replica set must have 1, 3, 5 or 7 voters`,
    );
  return members.map((member) => {
    if (!surplus.includes(member)) return member;
    for (const field of [member.votes, member.priority])
      if (field instanceof Field) field.ignore('this member does not vote');
    return { ...member, votes: 0, priority: 0 };
  });
}

const isElectable = ({ votes, priority }: Member): boolean => render(votes) !== 0 && render(priority) !== 0;

/** Omits a list that has only default settings. */
export const memberConfigOf = (members: readonly Member[]): readonly Member[] =>
  members.some((member) => render(member) !== undefined) ? members : [];

/** The operators restart a group without redundancy regardless, while Belay needs permission. */
export function maintenanceOf(
  groups: readonly { size: Field; members: readonly Member[] }[],
): Loose | undefined {
  const single = groups.find(({ members }) => members.filter(isElectable).length < 2);
  single?.size.warn('implies spec.maintenance.interruption: Allowed, so restarts cause downtime');
  return single && { interruption: 'Allowed' };
}
