import { expect, onTestFinished, test } from 'vitest';
import { makeApi, orders } from '../../../test/support/server/rig.ts';

test('A9.7 a horizon cannot have a name of the control plane whose CA the database shares', async () => {
  const api = await makeApi(() => ({ reservedNames: async () => ['plane.example.com'] }));
  onTestFinished(() => api.close());
  const apply = async (host: string) => {
    const replicaSetHorizons = [1, 2, 3].map((port) => ({ outside: `${host}:${port}` }));
    return (
      await api.call('POST', '/api/v1/apply', { body: orders({ connectivity: { replicaSetHorizons } }) })
    ).body;
  };
  await apply('db.example.com');
  expect((await apply('Plane.example.com')).errors).toMatchObject([
    {
      path: 'spec.connectivity.replicaSetHorizons',
      message: expect.stringContaining('a name of the control plane'),
    },
  ]);
  expect((await apply('other.example.com')).outcome).toBe('configured');
});
