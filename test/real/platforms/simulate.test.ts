import { readlinkSync } from 'node:fs';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { Database } from '../../support/database.ts';
import { PBM_SCHEDULES } from '../../support/pbmSchedules.ts';
import { Stack } from '../../support/stack.ts';

test('belay up --simulate creates, restarts and deletes a replica set under a writer', async () => {
  const stack = await Stack.up(['--simulate']);
  onTestFinished(() => stack.stop());
  const db = await Database.create(stack, 'orders', { type: 'ReplicaSet', version: '8.0', members: 3 });
  await expect(db.apply({ backup: { storage: 'main', schedules: PBM_SCHEDULES } })).rejects.toMatchObject({
    problems: [{ path: 'spec.backup', message: expect.stringContaining('without --simulate') }],
  });
  const before = stack.mongods();
  expect(before.map((pid) => path.basename(readlinkSync(`/proc/${pid}/exe`)))).toEqual([
    'node',
    'node',
    'node',
  ]);
  await db.underWrites(() => stack.run('restart', 'orders'));
  expect(stack.mongods().filter((pid) => before.includes(pid))).toEqual([]);
  await db.delete();
  expect(stack.mongods()).toEqual([]);
});
