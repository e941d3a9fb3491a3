/** An installation on SQLite that has a credential of each kind twice: `gone` is revoked after a copy is taken, and `kept` is not. */

import { X509Certificate } from 'node:crypto';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import { REVOCATION_KIND, type Revocable } from '../../src/base/revocations.ts';
import { secret } from '../../src/base/secret.ts';
import { HOUR } from '../../src/base/units.ts';
import { makeSigningRequest } from '../../src/channel/index.ts';
import { Informer } from '../../src/engine/informer.ts';
import type { Store, TokenRow } from '../../src/engine/store.ts';
import { userCredential } from '../../src/mongodb/effects/changes/users/userObjects.ts';
import { namedSecret } from '../../src/mongodb/effects/core/names.ts';
import { openCertificateAuthority } from '../../src/security/ca.ts';
import { barredPassword, recordRevocation } from '../../src/security/revocations.ts';
import { masterKeyFrom } from '../../src/security/seal.ts';
import { openSecrets } from '../../src/security/secrets.ts';
import { openTokens } from '../../src/security/tokens.ts';
import { enrollHost } from '../../src/server/auth/hostKeys.ts';
import { storeUrlOf } from '../../src/server/auth/masterKey.ts';
import { systemClock as clock } from '../../src/server/core/clock.ts';
import { revokeKey, saveKey } from '../../src/server/features/projects/keys.ts';
import { keepLocalCopy } from '../../src/server/features/revocations/localCopy.ts';
import { backUpState } from '../../src/server/stateBackup.ts';
import { openStore } from '../../src/store/open.ts';
import { scratch } from './agent/scratch.ts';
import { BackupFixture } from './plan/backups.ts';

/** `token` is an API token. A user has a password or a certificate, and need not be declared. */
export type Kind =
  Revocable['kind'] | Exclude<TokenRow['kind'], 'api'> | 'certificateUser' | 'undeclaredUser';
export type Twin = 'gone' | 'kept';

const TWINS: readonly Twin[] = ['gone', 'kept'];
export const MASTER_KEY = masterKeyFrom(Buffer.alloc(32, 1));
export const SILENT = { debug() {}, info() {}, warn() {}, error() {} };
export const SCENE = new BackupFixture().scene();
export const DATABASE = {
  kind: 'MongoDB',
  namespace: SCENE.desired.namespace,
  name: SCENE.desired.name,
} as const;
export const DECLARED = ['user', 'certificateUser', 'password'] as const;

/** The MongoDBUser and its Secret have the same name as the user. */
export const userOf = (kind: Kind, twin: Twin): { readonly db: string; readonly username: string } => ({
  db: kind === 'certificateUser' ? '$external' : 'admin',
  username: `${twin}-${kind.toLowerCase()}`,
});

export const passwordPath = (username: string): string =>
  namedSecret(DATABASE.namespace, username, 'password');

export function temporaryDirectory(): string {
  const { path, remove } = scratch();
  onTestFinished(remove);
  return path;
}

export async function openIn(dataDir: string): Promise<Store> {
  const store = await openStore(storeUrlOf(dataDir), { clock });
  onTestFinished(() => store.close());
  return store;
}

export async function informerOf(
  store: Store,
  before: (informer: Informer) => void = () => {},
): Promise<Informer> {
  const informer = new Informer({
    store,
    clock,
    log: SILENT,
    kinds: ['MongoDB', 'MongoDBUser', REVOCATION_KIND],
  });
  before(informer);
  await informer.open();
  onTestFinished(() => informer.close());
  return informer;
}

export type Installation = Awaited<ReturnType<typeof makeInstallation>>;

export async function makeInstallation() {
  const dataDir = temporaryDirectory();
  const store = await openIn(dataDir);
  const secrets = await openSecrets(store, MASTER_KEY);
  const installation = await store.initSetting('installation', 'one');
  const ca = await openCertificateAuthority(secrets, clock, { organization: 'Belay' });
  const tokens = openTokens(store, clock);
  const enroll = async (host: string): Promise<X509Certificate> =>
    new X509Certificate(await enrollHost({ store, ca }, host, (await makeSigningRequest(host)).csrPem));

  async function issue(name: Twin) {
    const browser = { name, grants: { '*': 'admin' }, parent: undefined, validFor: HOUR } as const;
    const key = { publicKey: name, description: name, orgId: null, namespaces: null, readOnly: false };
    await saveKey({ store, secrets }, key, 'private');
    return {
      token: await tokens.createApiToken({ name, role: 'admin', validFor: null }),
      join: await tokens.createJoinToken({ host: '*', validFor: HOUR }),
      session: await tokens.createBrowserToken({ kind: 'session', ...browser }),
      link: await tokens.createBrowserToken({ kind: 'link', ...browser }),
      host: await enroll(name),
    };
  }
  const issued = { gone: await issue('gone'), kept: await issue('kept') };

  const { uid } = (await store.create({ ...DATABASE, spec: { members: 3 } })).metadata;
  const objects = [];
  for (const user of DECLARED.flatMap((kind) => TWINS.map((twin) => userOf(kind, twin)))) {
    const reference = user.db === 'admin' && {
      passwordSecretKeyRef: { name: user.username, key: 'password' },
    };
    const spec = { ...user, ...reference, mongodbResourceRef: { name: DATABASE.name }, roles: [] };
    objects.push(await store.create({ ...DATABASE, kind: 'MongoDBUser', name: user.username, spec }));
    await secrets.put(passwordPath(user.username), secret('old'));
  }
  const applied = objects.map(({ metadata, spec: { db, username } }) => ({
    ...{ uid: metadata.uid, db, username, hash: '' },
    password: { fingerprint: db === 'admin' ? 'old' : null, since: 0 },
  }));
  await store.commit({ state: { uid, version: 0, value: { ...SCENE.state, users: applied } } });

  const file = join(temporaryDirectory(), 'state.db');
  await backUpState(storeUrlOf(dataDir), file);
  const copiedAt = clock.now() - 1;

  const { gone } = issued;
  for (const { id } of [gone.token, gone.join, gone.session, gone.link]) await tokens.revoke(id);
  await revokeKey({ store, secrets, clock }, 'gone');
  await enroll('gone');
  for (const kind of ['user', 'certificateUser'] as const) {
    const user = userOf(kind, 'gone');
    await recordRevocation(store, userCredential('user', DATABASE, user), clock.now());
    await store.update({ ...DATABASE, kind: 'MongoDBUser', name: user.username }, { delete: true });
  }
  const reset = userOf('password', 'gone');
  const barred = await barredPassword(passwordPath(reset.username), secret('old'));
  await recordRevocation(store, userCredential('password', DATABASE, reset), clock.now(), barred);
  await secrets.put(passwordPath(reset.username), secret('new'));
  await recordRevocation(
    store,
    userCredential('password', DATABASE, userOf('undeclaredUser', 'gone')),
    clock.now(),
  );

  let copied = async (): Promise<void> => {};
  const informer = await informerOf(store, (each) => {
    copied = keepLocalCopy({ informer: each, log: SILENT, installation }, dataDir);
  });
  await copied();
  return { dataDir, store, secrets, informer, installation, uid, issued, objects, applied, file, copiedAt };
}
