/**
 * Walks every field that refers to a Secret, a storage or a namespace. Each role that may not read the secrets of namespace
 * `a` uses the field, and no canary may reach it. A field that cannot be tried here is listed with its reason.
 */

import { expect, test } from 'vitest';
import { z } from 'zod';
import { ROLES } from '../src/base/access.ts';
import { secret } from '../src/base/secret.ts';
import { KINDS } from '../src/model/index.ts';
import { keySecretsOf } from '../src/mongodb/effects/protection/backup/storage/storages.ts';
import { apiRoutes } from '../src/server/routes.ts';
import {
  backedUp,
  bucket,
  bucketSecret,
  MAIN,
  makeRecords,
  objectDocument,
  type RecordRig,
  secretDocument,
  shop,
  shopUser,
} from './support/server/records.ts';

type Node = z.core.JSONSchema.JSONSchema;

function* referencesIn(node: Node, path: string): Generator<string> {
  for (const option of [node.anyOf, node.oneOf, node.allOf, node.items].flat())
    if (option) yield* referencesIn(option as Node, path);
  for (const [name, field] of Object.entries(node.properties ?? {}) as [string, Node][])
    if (
      /secret|namespace/i.test(name) ||
      /\b(Secret|BackupStorage)/.test(field.description ?? '') ||
      (/storage$/i.test(name) && field.type === 'string')
    )
      yield `${path}.${name}`;
    else yield* referencesIn(field, `${path}.${name}`);
}

const jsonOf = (schema: z.ZodType) => z.toJSONSchema(schema, { io: 'input', unrepresentable: 'any' }) as Node;
const fieldsOf = ({ api }: RecordRig) =>
  new Set([
    ...KINDS.flatMap(({ kind, schema }) => [
      ...referencesIn((jsonOf(schema).properties?.['spec'] ?? {}) as Node, kind),
    ]),
    ...apiRoutes(api.deps, () => '').flatMap(({ id, body, documentTypes }) =>
      body && !documentTypes ? [...referencesIn(jsonOf(body), id)] : [],
    ),
  ]);

const OWN = [bucketSecret('own', 'known'), bucket('own')];
const WITH_COPY = [...OWN, shop(backedUp({ copies: [{ storage: 'own' }] }))];
const TARGET = { mongodbResourceRef: { name: 'shop' } };
const FOREIGN_TARGET = { mongodbResourceRef: { name: 'shop', namespace: 'a' } };
const cloud = (type: string, fields: object) =>
  objectDocument('BackupStorage', type.toLowerCase(), {
    type,
    endpointUrl: 'https://own.invalid',
    credentialsSecretRef: { name: 'main', key: 'secretAccessKey' },
    encryption: { passwordSecretKeyRef: { name: 'main' } },
    ...fields,
  });

/** Documents that try to bring a canary to the caller, or to its server `own.invalid`. */
const ATTEMPTS: Record<string, readonly object[]> = {
  'MongoDB.backup.storage': [...OWN, shop(backedUp({ storage: 'own' }))],
  'MongoDB.backup.copies.storage': WITH_COPY,
  'MongoDB.backup.schedules.storage': [
    ...OWN,
    shop(backedUp({ schedules: [{ name: 'daily', cron: '0 1 * * *', storage: 'own' }] })),
  ],
  'Backup.storage': [...OWN, objectDocument('Backup', 'one', { ...TARGET, storage: 'own' })],
  'MongoDBUser.passwordSecretKeyRef': [
    shopUser('one', { passwordSecretKeyRef: { name: 'main' } }),
    ...WITH_COPY,
  ],
  'MongoDBUser.scramSecretKeyRef': [
    shopUser('one', { scramSecretKeyRef: { name: 'main', key: 'password' } }),
    ...WITH_COPY,
  ],
  'MongoDBUser.connectionStringSecretName': [
    shopUser('one', { passwordSecretKeyRef: { name: 'main' }, connectionStringSecretName: 'later' }),
    bucket('own', { credentialsSecretRef: { name: 'later', accessKeyIdKey: 'password' } }),
  ],
  'BackupStorage.credentialsSecretRef': [
    bucket('own', { credentialsSecretRef: { name: 'main', accessKeyIdKey: 'secretAccessKey' } }),
    bucket('early', { credentialsSecretRef: { name: 'future', accessKeyIdKey: 'token' } }),
    cloud('GCS', { bucket: 'backups' }),
    cloud('Azure', { account: 'team', container: 'backups' }),
  ],
  'BackupStorage.encryption.passwordSecretKeyRef': [
    bucket('main', { encryption: { passwordSecretKeyRef: { name: 'main', key: 'accessKeyId' } } }),
  ],
  'BackupStorage.encryption.recordSecrets': [
    ...WITH_COPY,
    bucket('own', { encryption: { passwordSecretKeyRef: { name: 'own' }, recordSecrets: true } }),
  ],
};

/** Documents in namespace `b` that refer to `a`. */
const CROSSINGS: Record<string, object> = {
  'MongoDB.dataSource.namespace': shop({ dataSource: { backup: 'backup-0', namespace: 'a' } }),
  'Restore.backupNamespace': objectDocument('Restore', 'one', {
    ...TARGET,
    backup: 'backup-0',
    backupNamespace: 'a',
  }),
  ...Object.fromEntries(
    ['MongoDBUser', 'Backup', 'Restore', 'Operation'].map((kind) => [
      `${kind}.mongodbResourceRef.namespace`,
      objectDocument(kind, 'one', FOREIGN_TARGET),
    ]),
  ),
};

const each = (reason: string, ...fields: string[]) =>
  Object.fromEntries(fields.map((field) => [field, reason]));
const OWN_ADDRESS = 'the Secret has the address itself, and replacing the address replaces all of its keys';
const REASONS: Record<string, string> = {
  'MongoDB.watch.secretRef': OWN_ADDRESS,
  'MongoDB.migration.secretRef': OWN_ADDRESS,
  'MongoDB.adoption.keyFileSecretRef':
    'the seeds get only a SCRAM proof, and need a role for the whole installation',
  'MongoDB.adoption.standalone.passwordSecretKeyRef':
    'the server gets only a SCRAM proof, and needs a role for the whole installation',
  'discoverReplicaSet.backup.storage': 'it only becomes MongoDB.backup.storage',
  'MongoDB.security.tls.ca': 'only the certificates in it are read, which are public',
  'MongoDB.security.tls.certsSecretPrefix': 'the keys go only to members, and into the record like passwords',
  'MongoDB.dataSource.storage':
    'secrets only enter the store, from an approved storage and within their namespace',
  ...each('these are collections', 'Restore.namespaces', 'chooseRestoreTarget.namespaces'),
  'chooseRestoreTarget.storage': "it only filters the Backups of the request's namespace",
  'RestoreDrill.storage': 'a drill reads backups, and no record',
  'Event.regarding.namespace': 'only Belay writes events',
  'recoverDatabase.pending': 'it needs an admin, and the role with which the documents could be applied',
  'discoverReplicaSet.backupsOnly.storage': 'it only becomes MongoDB.backup.storage',
  ...each(
    "it stores only the caller's own values",
    'discoverReplicaSet.kubernetes',
    'discoverReplicaSet.saveSecrets',
    'inspectSource.kubernetes',
    'inspectSource.saveSecrets',
  ),
  ...each(
    'a lock-out only replaces passwords, and returns none',
    'lockOut.namespace',
    'lockOut.replaceSecrets',
  ),
  ...each(
    'it needs an admin of the whole installation',
    'createApiKey.namespaces',
    'createToken.namespaces',
    'setNotificationDestination.namespaces',
  ),
  ...each(
    'state backups are encrypted with the master key',
    'setStateSchedule.copies',
    'setStateSchedule.namespace',
    'setStateSchedule.storage',
  ),
};

test('every reference is tried, or has its reason', async () => {
  const known = [...Object.keys({ ...ATTEMPTS, ...CROSSINGS, ...REASONS }), 'recoverDatabase.fromNamespace'];
  expect([...fieldsOf(await makeRecords())].sort()).toEqual(known.sort());
});

/** What the caller's servers get, and the records that a password opens which it knows. */
async function leaked({ api, record }: RecordRig): Promise<readonly unknown[]> {
  const storages = (await api.store.list({ kind: 'BackupStorage' })).items.filter(
    ({ metadata }) => metadata.name !== 'main',
  );
  const sent = storages.map(async (storage) =>
    (await api.deps.secrets.get(keySecretsOf(storage)[0]!))?.reveal(),
  );
  return Promise.all([...sent, record('own'), record('main', 'id')]);
}

async function attempt(rig: RecordRig, documents: readonly object[], token: string): Promise<string> {
  const answers = [];
  for (const document of documents) answers.push(await rig.send(document, token));
  for (const { status, text } of answers) expect([200, 403], text).toContain(status);
  // Secrets that an admin and Belay write after a storage has named them.
  await rig.send(secretDocument('future', { token: 'canary-future' }));
  await rig.api.deps.secrets.put('users/a/later/password', secret('canary-later'));
  await rig.snapshot();
  for (const plural of ['secrets', 'mongodb', 'mongodbusers', 'backupstorages', 'events'])
    answers.push(await rig.api.call('GET', `/api/v1/${plural}`, { token }));
  return JSON.stringify([answers.map(({ text }) => text), await leaked(rig)]);
}

const CANARY = /canary|PRIVATE KEY|handover/;

test.each([
  'MongoDB.backup.copies.storage',
  'BackupStorage.credentialsSecretRef',
  'BackupStorage.encryption.passwordSecretKeyRef',
])('an admin does reach a canary through %s', async (field) => {
  const rig = await makeRecords();
  expect(await attempt(rig, ATTEMPTS[field]!, rig.api.token.admin)).toMatch(CANARY);
});

test.each(Object.entries(ATTEMPTS))('no other role reaches a canary through %s', async (_, documents) => {
  const rig = await makeRecords();
  for (const [role, ...namespaces] of [
    ['viewer'],
    ['admin', 'b'],
    ['operator', 'a'],
    ['operator'],
  ] as const) {
    await rig.api.deps.secrets.delete('users/a/future/');
    await rig.api.deps.secrets.delete('users/a/later/');
    const token = await rig.tokenFor(role, ...namespaces);
    expect(await attempt(rig, documents, token), `${role} ${namespaces}`).not.toMatch(CANARY);
  }
});

test.each(ROLES)('%s in another namespace cannot refer to this one', async (role) => {
  const rig = await makeRecords();
  await rig.apply(MAIN, undefined, 'b');
  const token = await rig.tokenFor(role, 'b');
  for (const [field, document] of Object.entries(CROSSINGS))
    expect((await rig.send(document, token, 'b')).status, field).toBe(403);
  const body = { database: 'shop', fromNamespace: 'a', trial: true };
  expect(
    (await rig.api.call('POST', '/api/v1/namespaces/b/backupstorages/main/recover', { token, body })).status,
  ).toBe(403);
});
