/** Converts a MongoDBCommunity into a MongoDB and its users. */

import { MAX_MEMBERS } from '../../kinds/mongodb.ts';
import { NO_ARBITERS } from '../../kinds/mongodbRules.ts';
import { seriesOf } from '../../mongodb/series.ts';
import type { Loose } from '../../schema/paths.ts';
import {
  certificatePrefix,
  type Draft,
  type Member,
  maintenanceOf,
  memberConfigOf,
  optionsOf,
  resourcesOf,
  storageOf,
  userOf,
  versionOf,
  withValidVotes,
} from './common.ts';
import type { Field } from './field.ts';

export function convertCommunity(name: string, spec: Field): readonly Draft[] {
  const [type, arbiters, version, size] = [
    spec.at('type'),
    spec.at('arbiters'),
    spec.at('version'),
    spec.at('members'),
  ];
  if (type.isSet && !type.accept('ReplicaSet')) type.refuse('must be ReplicaSet');
  if (arbiters.isSet && !arbiters.accept(0)) arbiters.refuse(NO_ARBITERS);
  const series = typeof version.value === 'string' ? seriesOf(version.value) : undefined;
  if (series === undefined) version.refuse('must be a quoted MongoDB version such as "8.0.23"');
  const members = membersOf(size, spec.at('memberConfig').items());
  const {
    'net.port': port,
    'net.tls.mode': tlsMode,
    ...options
  } = optionsOf(spec.at('additionalMongodConfig'));
  const container = spec
    .at('statefulSet.spec.template.spec.containers')
    .items()
    .find((item) => item.at('name').accept('mongod'));
  const claim = spec
    .at('statefulSet.spec.volumeClaimTemplates')
    .items()
    .find((item) => item.at('metadata.name').accept('data-volume'));
  const database = {
    type: 'ReplicaSet',
    version: versionOf(version, series ?? ''),
    featureCompatibilityVersion: spec.at('featureCompatibilityVersion'),
    members: size,
    memberConfig: memberConfigOf(members),
    port,
    additionalMongodConfig: options,
    resources: container && resourcesOf(container.at('resources')),
    storage: claim && storageOf(claim.at('spec')),
    connectivity: { replicaSetHorizons: spec.at('replicaSetHorizons') },
    security: {
      tls: tlsOf(name, spec.at('security.tls'), tlsMode),
      authentication: authenticationOf(spec.at('security.authentication')),
      roles: spec.at('security.roles').items().map(roleOf),
    },
    maintenance: maintenanceOf([{ size, members }]),
  };
  const users = spec
    .at('users')
    .items()
    .map((user) => userOf(name, user, { connectionStringSecretName: user.at('connectionStringSecretName') }));
  return [{ kind: 'MongoDB', name, source: spec, spec: database }, ...users];
}

function membersOf(size: Field, config: readonly Field[]): readonly Member[] {
  const count = size.count(1, MAX_MEMBERS);
  for (const entry of config.slice(count)) entry.ignore('there is no such member');
  const members = Array.from({ length: count }, (_, index): Member => {
    const entry = config[index];
    if (entry === undefined) return {};
    const priority = entry.at('priority');
    const quoted = typeof priority.value === 'string' && /^\d+(\.\d+)?$/.test(priority.value);
    return {
      votes: entry.at('votes'),
      priority: quoted ? priority.derive(Number(priority.value)) : priority,
      tags: entry.at('tags'),
    };
  });
  return withValidVotes(members, size);
}

function tlsOf(name: string, tls: Field, option: Field | undefined): Loose {
  const enabled = tls.at('enabled');
  if (!enabled.isTrue()) {
    if (!enabled.isSet) enabled.warn('is not set, so members run with TLS disabled');
    if (option?.accept('disabled') === false) option.refuse(`needs ${enabled.path}: true`);
    for (const [key, field] of tls.entries()) if (key !== 'enabled') field.ignore('TLS is disabled');
    return { mode: enabled.derive('disabled') };
  }
  if (option !== undefined) tls.at('optional').ignore(`${option.path} applies`);
  const mode = option ?? enabled.derive(tls.at('optional').isTrue() ? 'preferTLS' : 'requireTLS');
  const certsSecretPrefix = certificatePrefix(name, tls.at('certificateKeySecretRef.name'));
  if (certsSecretPrefix === undefined) return { mode };
  tls
    .at('caConfigMapRef')
    .ignore('Belay reads the CA from caCertificateSecretRef, or from ca.crt in the certificate’s Secret');
  return { mode, certsSecretPrefix, ca: tls.at('caCertificateSecretRef.name') };
}

function authenticationOf(authentication: Field): Loose {
  authentication.at('ignoreUnknownUsers').accept(true);
  const field = authentication.at('modes');
  const modes = field.items().map(({ value }) => (value === 'SCRAM' ? 'SCRAM-SHA-256' : value));
  return modes.length === 0 ? {} : { modes: field.derive([...new Set(modes)]) };
}

const roleOf = (role: Field): Loose => ({
  role: role.at('role'),
  db: role.at('db'),
  privileges: role.at('privileges'),
  roles: role
    .at('roles')
    .items()
    .map((parent) => ({ role: parent.at('name'), db: parent.at('db') })),
  authenticationRestrictions: role.at('authenticationRestrictions'),
});
