/** Users and roles, read back from real servers. */
import { type Document, MongoClient } from 'mongodb';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { objectPath } from '../../../src/cli/core/connection/client.ts';
import { statusOf } from '../../../src/cli/core/display/status.ts';
import { replicaSet } from '../../support/documents.ts';
import { killChild } from '../../support/hosts.ts';
import { MONGODB } from '../../support/mongodb.ts';
import { Stack } from '../../support/stack.ts';

const WAIT = { timeout: 120_000, interval: 200 };

let stack: Stack;
beforeAll(async () => {
  stack = await Stack.start();
  stack.patience = WAIT.timeout;
});
afterAll(() => stack?.stop());

const applyUser = (name: string, spec: Document = {}, database = 'shop'): Promise<unknown> =>
  stack.apply({
    apiVersion: 'belay.dev/v1',
    kind: 'MongoDBUser',
    metadata: { name },
    spec: { username: name, mongodbResourceRef: { name: database }, ...spec },
  });
const untilReady = (name: string): Promise<unknown> =>
  stack.untilPhase(name, 'Ready', 'default', 'mongodbusers');

async function readyUser(name: string, spec: Document = {}, database = 'shop'): Promise<void> {
  await applyUser(name, spec, database);
  await untilReady(name);
}

/** Stores a password and returns the part of a user's spec that refers to it. */
async function password(name: string, value: string): Promise<Document> {
  await stack.apply({ apiVersion: 'v1', kind: 'Secret', metadata: { name }, stringData: { pwd: value } });
  return { passwordSecretKeyRef: { name, key: 'pwd' } };
}

async function reasonOf(name: string): Promise<string | undefined> {
  const user = await stack.object('mongodbusers', name);
  return user === null ? 'deleted' : statusOf(user).conditions?.[0]?.reason;
}

async function deleteUser(name: string): Promise<void> {
  await stack.server.api.request('DELETE', objectPath('mongodbusers', 'default', name));
  await expect.poll(() => reasonOf(name), WAIT).toBe('deleted');
}

async function authInfo(client: MongoClient): Promise<Document> {
  try {
    return (await client.db('admin').command({ connectionStatus: 1, showPrivileges: true }))['authInfo'];
  } finally {
    await client.close();
  }
}

const grant = (resource: Document, action = 'find'): Document => ({ resource, actions: [action] });

describe('replica set', () => {
  const REMOTE = [{ clientSource: ['203.0.113.0/24'], serverAddress: ['198.51.100.7', '2001:db8::/32'] }];
  const ROLES: readonly Document[] = [
    { role: 'top', db: 'admin', roles: [{ role: 'middle', db: 'sales' }] },
    { role: 'middle', db: 'sales', roles: [{ role: 'bäse.1', db: 'sales' }] },
    { role: 'bäse.1', db: 'sales', privileges: [grant({ db: 'sales', collection: 'orders' })] },
    { role: 'replay', db: 'admin', privileges: [grant({ anyResource: true }, 'anyAction')] },
    { role: 'buckets', db: 'admin', privileges: [grant({ db: 'sales', system_buckets: 'visits' })] },
    { role: 'watch', db: 'admin', privileges: [grant({ cluster: true }, 'serverStatus')] },
    { role: 'remote', db: 'admin', authenticationRestrictions: REMOTE },
  ];
  const applyShop = (roles: readonly Document[] = [], modes = ['SCRAM-SHA-256', 'X509']): Promise<unknown> =>
    stack.apply(
      replicaSet('shop', {
        members: 1,
        version: MONGODB,
        maintenance: { interruption: 'Allowed' },
        security: { authentication: { modes }, roles: [...roles, ...ROLES] },
      }),
    );
  let admin: MongoClient;
  const userInfo = async (user: string, db = 'admin'): Promise<Document | undefined> =>
    (await admin.db(db).command({ usersInfo: user, showAuthenticationRestrictions: true }))['users'][0];
  const roleInfo = async (role: string, db = 'admin'): Promise<Document | undefined> =>
    (
      await admin
        .db(db)
        .command({ rolesInfo: role, showPrivileges: true, showAuthenticationRestrictions: true })
    )['roles'][0];
  const logIn = async (name: string): Promise<Document> =>
    (await authInfo(await stack.connect('shop', name)))['authenticatedUsers'][0];

  beforeAll(async () => {
    await applyShop();
    await stack.untilReady('shop');
    admin = await stack.connect('shop', 'userAdmin');
  });
  afterAll(() => admin?.close());

  test('every role field reaches the server, whatever the order of the roles', async () => {
    for (const { authenticationRestrictions: restrictions, ...role } of ROLES) {
      const authenticationRestrictions = restrictions === undefined ? expect.anything() : [restrictions];
      expect(await roleInfo(role['role'], role['db'])).toMatchObject({ ...role, authenticationRestrictions });
    }
  });

  test('every user field reaches the server, and is reset when it is removed', async () => {
    const options = {
      authenticationRestrictions: REMOTE,
      mechanisms: ['SCRAM-SHA-256'],
      customData: { team: 'billing', tickets: [1, 2] },
    };
    await readyUser('full', { ...options, db: 'sales', roles: [{ name: 'top', db: 'admin' }] });
    expect(await userInfo('full', 'sales')).toMatchObject({
      ...options,
      roles: [{ role: 'top', db: 'admin' }],
    });
    await expect(logIn('full')).rejects.toMatchObject({ code: 18 });
    await readyUser('full', { db: 'sales', connectionStringSecretName: 'full-uri' });
    const { roles, customData, authenticationRestrictions } = (await userInfo('full', 'sales')) ?? {};
    expect([roles, customData, authenticationRestrictions]).toEqual([[], {}, []]);
    expect(await logIn('full')).toEqual({ user: 'full', db: 'sales' });
  });

  test('restrictions that are inherited or set by hand stay, and the user is Ready', async () => {
    await readyUser('far', { roles: [{ name: 'remote', db: 'admin' }] });
    await expect(logIn('far')).rejects.toMatchObject({ code: 18 });
    await admin.db('admin').command({ updateUser: 'far', authenticationRestrictions: REMOTE });
    await readyUser('far');
    expect(await userInfo('far')).toMatchObject({ roles: [], authenticationRestrictions: REMOTE });
  });

  test.each([
    ['x509', '$external'],
    ['commas', 'admin'],
  ])('%s: a distinguished name in %s is created, updated and dropped', async (name, db) => {
    const username = 'CN=app,OU=clients,O=Example';
    await readyUser(name, { username, db });
    await readyUser(name, { username, db, roles: [{ name: 'read', db: 'sales' }] });
    expect(await userInfo(username, db)).toMatchObject({ roles: [{ role: 'read', db: 'sales' }] });
    await deleteUser(name);
    expect(await userInfo(username, db)).toBeUndefined();
  });

  test.each([
    ['uri', 'svc.app@example:/?#[]% $&', 'a+b&c', 'p@ss:w/rd%$`\'"#&? +'],
    ['unicode', '山田 Zoë 😀', 'données', 'пароль-密码'],
    ['saslprep', '\u2168', 'admin', 'I\u00ADX\u00A0\u2168e\u0301'],
  ])('CRD-02 USR-06 %s: the connection string logs in', async (name, username, db, pwd) => {
    await readyUser(name, { username, db, ...(await password(name, pwd)) });
    expect(await logIn(name)).toEqual({ user: username, db });
  });

  test('users with problems leave the database Ready and recover when corrected', async () => {
    await applyUser('no-role', { roles: [{ name: 'late', db: 'admin' }] });
    await applyUser('no-secret', { passwordSecretKeyRef: { name: 'absent' } });
    await applyUser('newline', await password('newline', 'hunter2\n'));
    const names = ['no-role', 'no-secret', 'newline'];
    await expect
      .poll(() => Promise.all(names.map(reasonOf)), WAIT)
      .toEqual(['RoleNotFound', 'UserPasswordMissing', 'PasswordRejected']);
    await readyUser('unaffected');
    const status = await stack.status('shop');
    expect(status.phase).toBe('Ready');
    for (const name of names) expect(JSON.stringify(status)).toContain(`MongoDBUser ${name} is not ready`);
    expect(JSON.stringify(status)).not.toContain('hunter2');

    await applyShop([{ role: 'late', db: 'admin' }]);
    await password('newline', 'hunter2');
    await untilReady('no-role');
    await untilReady('newline');
    for (const name of names) await deleteUser(name);
    expect(JSON.stringify(await stack.status('shop'))).not.toContain('is not ready');
  });

  test('a user that Belay did not create is changed or dropped only if a password Secret is named', async () => {
    const [roles, subject] = [[{ role: 'read', db: 'shop' }], 'CN=legacy'];
    await admin.db('admin').command({ createUser: 'legacy', pwd: 'own-secret', roles });
    await admin.db('$external').command({ createUser: subject, roles });
    const stored = async (): Promise<unknown> =>
      (await admin.db('admin').command({ usersInfo: 'legacy', showCredentials: true }))['users'];
    const before = await stored();
    const refused = async (): Promise<void> => {
      await applyUser('legacy');
      await expect.poll(() => reasonOf('legacy'), WAIT).toBe('UserExists');
    };
    await refused();
    await deleteUser('legacy');
    expect(await stored()).toEqual(before);

    await refused();
    await applyUser('legacy', await password('legacy-password', 'new-secret'));
    await expect.poll(() => reasonOf('legacy'), WAIT).toBe('Applied');
    expect(await logIn('legacy')).toEqual({ user: 'legacy', db: 'admin' });
    await deleteUser('legacy');
    expect(await stored()).toEqual([]);

    await readyUser('old-subject', { username: subject, db: '$external' });
    await readyUser('new-subject', { username: 'CN=new', db: '$external' });
    expect(await stack.run('describe', 'mongodbuser', 'old-subject')).toContain('leaves it in the database');
    for (const name of ['old-subject', 'new-subject']) await deleteUser(name);
    expect(await userInfo(subject, '$external')).toBeDefined();
    expect(await userInfo('CN=new', '$external')).toBeUndefined();
  });

  test('USR-08 a removed role is dropped, and granted again when it returns', async () => {
    const role = { role: 'seasonal', db: 'admin' };
    await admin.db('admin').command({ createRole: 'manual', roles: [], privileges: [] });
    await applyShop([role]);
    await readyUser('holder', { roles: [{ name: 'seasonal', db: 'admin' }] });
    await applyShop();
    await expect.poll(() => reasonOf('holder'), WAIT).toBe('RoleNotFound');
    expect(await roleInfo('seasonal')).toBeUndefined();
    expect(await roleInfo('manual')).toBeDefined();
    await applyShop([role]);
    await untilReady('holder');
    expect(await userInfo('holder')).toMatchObject({ roles: [role] });
    await deleteUser('holder');
  });

  test('a rejected role is named, and holds up no other role or user', async () => {
    await applyShop([
      { role: 'typo', db: 'admin', privileges: [grant({ cluster: true }, 'fnid')] },
      { role: 'fine', db: 'admin' },
    ]);
    await readyUser('fine', { roles: [{ name: 'fine', db: 'admin' }] });
    await expect
      .poll(
        async () => (await stack.status('shop')).conditions?.find((c) => c.type === 'Blocked')?.message,
        WAIT,
      )
      .toMatch(/role admin\.typo.*fnid/);
    await deleteUser('fine');
    await applyShop();
    await stack.untilReady('shop');
  });

  test('the user backup repairs a password of userAdmin that was changed by hand', async () => {
    const blocked = async () => (await stack.status('shop')).conditions?.find((c) => c.type === 'Blocked');
    const { password } = new URL(await stack.run('connect', 'shop', '--user', 'userAdmin', '--print'));
    await admin.db('admin').command({ updateUser: 'userAdmin', pwd: 'changed by hand' });
    // The agent's open connection would stay authenticated.
    await killChild(stack.agents.get('local'));
    await stack.startAgent('local');
    await applyShop([{ role: 'late', db: 'admin' }]);
    await expect.poll(blocked, WAIT).toMatchObject({ status: 'True', reason: 'CredentialRepairRequired' });
    const backup = await stack.connect('shop', 'backup');
    await backup.db('admin').command({ updateUser: 'userAdmin', pwd: decodeURIComponent(password) });
    await backup.close();
    await applyShop();
    await stack.untilReady('shop');
  });

  test('a mechanism works for new and existing users once the server offers it', async () => {
    await readyUser('existing');
    await applyUser('legacy', { mechanisms: ['SCRAM-SHA-1'], ...(await password('legacy', 'tab\t😀')) });
    await expect
      .poll(async () => JSON.stringify(await stack.status('shop')), WAIT)
      .toMatch(/legacy is not ready.*authentication\.modes/);
    await applyShop([], ['SCRAM-SHA-256', 'SCRAM-SHA-1']);
    await stack.untilReady('shop');
    await untilReady('legacy');
    expect(await logIn('legacy')).toEqual({ user: 'legacy', db: 'admin' });
    expect(await userInfo('legacy')).toMatchObject({ mechanisms: ['SCRAM-SHA-1'] });
    expect(await userInfo('existing')).toMatchObject({ mechanisms: ['SCRAM-SHA-1', 'SCRAM-SHA-256'] });
    await applyUser('outside', { db: '$external' });
    expect(await untilReady('outside')).toMatchObject({
      status: { warnings: [expect.stringContaining('X509')] },
    });
  });

  test.each(['SCRAM-SHA-256', 'SCRAM-SHA-1'])(
    'a user that already has the generated password is managed, as after a lost reply: %s',
    async (mechanism) => {
      await applyShop([], ['SCRAM-SHA-256', 'SCRAM-SHA-1', 'X509']);
      await stack.untilReady('shop');
      const authenticationRestrictions = REMOTE;
      const user = { createUser: 'lost', pwd: 'generated', roles: [], mechanisms: [mechanism] };
      await admin.db('admin').command({ ...user, authenticationRestrictions });
      const metadata = { name: 'lost-uri' };
      await stack.apply({
        apiVersion: 'v1',
        kind: 'Secret',
        metadata,
        stringData: { password: 'generated' },
      });
      await readyUser('lost', { connectionStringSecretName: 'lost-uri' });
      await deleteUser('lost');
      expect(await userInfo('lost')).toBeUndefined();
    },
  );
});

describe('sharded cluster whose routers cache users for a day', () => {
  async function applyCluster(action: string): Promise<void> {
    await stack.apply({
      apiVersion: 'belay.dev/v1',
      kind: 'MongoDB',
      metadata: { name: 'wide' },
      spec: {
        type: 'ShardedCluster',
        version: MONGODB,
        shardCount: 1,
        mongodsPerShardCount: 1,
        configServerCount: 1,
        mongosCount: 2,
        maintenance: { interruption: 'Allowed' },
        mongos: { additionalMongodConfig: { setParameter: { userCacheInvalidationIntervalSecs: 86_400 } } },
        security: {
          tls: { mode: 'disabled' },
          roles: [
            { role: 'clerk', db: 'admin', privileges: [grant({ db: 'sales', collection: '' }, action)] },
          ],
        },
      },
    });
    await stack.untilReady('wide');
  }

  /** For each router, the user's first permitted action or the code of the failed login. */
  async function atRouters(pwd: string, username = 'clerk'): Promise<readonly unknown[]> {
    const routers = (await stack.status('wide')).members?.filter((m) => m.role === 'router') ?? [];
    return Promise.all(
      routers.map(({ port }) =>
        authInfo(new MongoClient(`mongodb://127.0.0.1:${port}`, { auth: { username, password: pwd } })).then(
          (info) => info['authenticatedUserPrivileges'][0].actions[0],
          (failure) => failure.code,
        ),
      ),
    );
  }

  beforeAll(() => applyCluster('find'));

  test('a new password, a changed role and a deletion hold on every router once reported', async () => {
    const roles = [{ name: 'clerk', db: 'admin' }];
    await readyUser('clerk', { roles, ...(await password('first', 'one')) }, 'wide');
    expect(await atRouters('one')).toEqual(['find', 'find']);
    await readyUser('clerk', { roles, ...(await password('second', 'two')) }, 'wide');
    expect(await atRouters('two')).toEqual(['find', 'find']);
    expect(await atRouters('one')).toEqual([18, 18]);
    await applyCluster('insert');
    expect(await atRouters('two')).toEqual(['insert', 'insert']);
    await deleteUser('clerk');
    expect(await atRouters('two')).toEqual([18, 18]);
  });

  test('rotate users does not wait for the caches', async () => {
    const path = `${objectPath('mongodb', 'default', 'wide')}/connection`;
    const current = async (): Promise<string> =>
      (await stack.server.api.request<{ password: string }>('POST', path, { body: { user: 'userAdmin' } }))
        .password;
    const accepted = [expect.any(String), expect.any(String)];
    const old = await current();
    expect(await atRouters(old, 'userAdmin')).toEqual(accepted);
    const operation = await stack.operate({ type: 'RotateUsers' }, 'wide');
    await expect
      .poll(() => stack.object('operations', operation), WAIT)
      .toMatchObject({ status: { state: 'Succeeded' } });
    expect(await atRouters(await current(), 'userAdmin')).toEqual(accepted);
    expect(await atRouters(old, 'userAdmin')).toEqual([18, 18]);
  });
});
