import { expect, onTestFinished, test } from 'vitest';
import { PAGES, read } from '../../../test/support/pages.ts';
import { makeApi } from '../../../test/support/server/rig.ts';
import { PUBLISHED_PASSWORDS, REPLACE_PASSWORD_ANNOTATION } from '../../model/kinds/storagePassword.ts';

test('a published password is refused, unless it is stored already or backups need it', async () => {
  const api = await makeApi();
  onTestFinished(() => api.close());
  const apply = (password: string, annotations = {}) =>
    api.call('POST', '/api/v1/apply', {
      body: {
        apiVersion: 'v1',
        kind: 'Secret',
        metadata: { name: 'backups', annotations },
        stringData: { password },
      },
    });
  for (const password of ['replace-this-password', 'replace-this-password\n'])
    expect((await apply(password)).text).toContain('the password of an example');
  expect((await apply('change-me', { [REPLACE_PASSWORD_ANNOTATION]: 'true' })).body.outcome).toBe('created');
  expect((await apply('change-me')).body.outcome).toBe('unchanged');
});

test('every password in the manual and the examples is refused', () => {
  const files = [
    ...PAGES,
    ...['backup', 'migration/community', 'migration/percona'].map((name) => `examples/${name}.yaml`),
  ];
  const shown = files.flatMap((name) =>
    [...read(name).matchAll(/^(?:stringData: \{| {2})password: ([\w-]+)/gm)].map((match) => match[1]!),
  );
  expect(shown).not.toEqual([]);
  expect(shown.filter((password) => !PUBLISHED_PASSWORDS.has(password))).toEqual([]);
});
