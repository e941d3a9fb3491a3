import { expect, test } from 'vitest';
import type { OpsManagerClient } from './client.ts';
import { findProject } from './project.ts';

test('a database is not deployed into the project of another namespace', async () => {
  const results = [{ id: 'p', name: 'shared', belay: { namespace: 'shop' } }];
  const client = { isBelay: true, send: async () => ({ body: { results } }) } as unknown as OpsManagerClient;
  const find = (namespace: string) =>
    findProject(client, { orgId: 'o', projectName: 'shared', namespace, database: 'db' }, true);
  expect((await find('shop'))?.id).toBe('p');
  await expect(find('billing')).rejects.toThrow('belongs to another namespace');
});
