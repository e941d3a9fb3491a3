import { expect, test } from 'vitest';
import { ManualClock } from '../../../../test/support/engine/clock.ts';
import { openMemoryStore } from '../../../../test/support/store/memory.ts';
import { secret } from '../../../base/secret.ts';
import { masterKeyFrom } from '../../../security/seal.ts';
import { openSecrets } from '../../../security/secrets.ts';
import { restoreSecrets } from './inheritance.ts';

test('a recovery adds the missing keys of Secrets, but replaces none and mixes no certificates', async () => {
  const secrets = await openSecrets(
    openMemoryStore({ clock: new ManualClock() }),
    masterKeyFrom(new Uint8Array(32)),
  );
  const existing = { 'passwords/app': 'new', 'own-cert/tls.crt': 'new' };
  for (const [key, value] of Object.entries(existing)) await secrets.put(`users/team/${key}`, secret(value));
  const keys = ['passwords/app', 'passwords/reports', 'own-cert/tls.crt', 'own-cert/ca-pem'];
  const record = { secrets: Object.fromEntries(keys.map((key) => [key, 'old'])) };
  expect(await restoreSecrets({ secrets }, 'team', record)).toEqual(['passwords', 'own-cert']);
  const values = await Promise.all(keys.map((key) => secrets.get(`users/team/${key}`)));
  expect(values.map((value) => value?.reveal())).toEqual(['new', 'old', 'new', undefined]);
});
