import { expect, test } from 'vitest';
import type { Loose } from '../../model/schema/paths.ts';
import type { OpsManagerClient } from './client.ts';
import { Project } from './project.ts';

test('B2.11 of two resources that publish to one project without ETags, the second must read again', async () => {
  let stored: Loose = { version: 1, processes: [] };
  const send = async (method: string, _: string, body: Loose) => {
    if (method === 'PUT') stored = { ...body, version: Number(stored['version']) + 1 };
    return { status: 200, headers: {}, body: stored };
  };
  const publish = async (name: string): Promise<void> => {
    const project = new Project({ baseUrl: 'https://om.test', send } as unknown as OpsManagerClient, {
      id: 'p',
    });
    await project.publish({ processes: [{ name }] }, await project.read());
  };
  expect(await Promise.allSettled([publish('first'), publish('second')])).toMatchObject([
    { status: 'fulfilled' },
    { reason: { status: 412 } },
  ]);
  expect(stored).toEqual({ version: 2, processes: [{ name: 'first' }] });
});
