import { afterEach, beforeEach, expect, test } from 'vitest';
import { type ApiRig, app, makeApi, type Sent } from '../../../../test/support/server/rig.ts';
import { secret } from '../../../base/secret.ts';
import { SECOND } from '../../../base/units.ts';
import { namedSecret } from '../../../mongodb/effects/core/names.ts';

const USERS = '/api/v1/namespaces/default/mongodbusers';
const SOURCE = { passwordSecretKeyRef: { name: 'source', key: 'password' } };
const STORED = namedSecret('default', 'source', 'password');
let api: ApiRig;

beforeEach(async () => {
  api = await makeApi();
  await api.deps.secrets.put(STORED, secret('old'));
  await api.call('POST', USERS, { body: app(SOURCE) });
});
afterEach(() => api.close());

const stored = async (): Promise<string | undefined> => (await api.deps.secrets.get(STORED))?.reveal();
const reset = (sent: Sent = {}, name = 'orders-app'): ReturnType<ApiRig['call']> =>
  api.call('POST', `${USERS}/${name}/password`, { as: 'operator', ...sent });

test('a password is stored while the database is unavailable, and is neither returned nor logged', async () => {
  let done = false;
  const answer = reset({ body: { password: 'canary-4711' } }).finally(() => {
    done = true;
  });
  while (!done) await api.clock.advance(SECOND);
  expect((await answer).body).toEqual({ applied: false });
  expect(await stored()).toBe('canary-4711');
  const audit = (await api.call('GET', '/api/v1/audit')).text;
  expect(audit).toContain('resetPassword');
  expect(audit + api.lines.join()).not.toContain('canary');
});

test('a refused reset changes nothing', async () => {
  const other = await api.tokens.createApiToken({
    name: 'team',
    role: 'admin',
    namespaces: ['shop'],
    validFor: null,
  });
  expect((await reset({ as: 'viewer' })).status).toBe(403);
  expect((await reset({ token: other.token.reveal() })).status).toBe(403);
  for (const password of ['', 'a\n'])
    expect((await reset({ body: { password } })).body.code).toBe('PasswordRejected');
  await api.call('POST', USERS, { body: app({ username: 'CN=x', db: '$external' }, { name: 'x509' }) });
  expect((await reset({}, 'x509')).body.detail).toContain('has no password');
  await api.call('POST', USERS, { body: app({ ...SOURCE, username: 'twin' }, { name: 'twin' }) });
  expect((await reset()).body.detail).toContain('shares its password Secret with twin');
  const spec = { type: 'Filesystem', path: '/backups', encryption: SOURCE };
  await api.store.create({ kind: 'BackupStorage', namespace: 'default', name: 'nfs', spec });
  expect((await reset()).body.detail).toContain('with the snapshots on nfs');
  expect(await stored()).toBe('old');
});
