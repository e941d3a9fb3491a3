import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { expect, onTestFinished, test } from 'vitest';
import { manualClock } from '../../../../test/support/channel/clock.ts';
import { quiet } from '../../../../test/support/channel/facts.ts';
import { MINUTE } from '../../../base/units.ts';
import { backgroundWritesEnded } from '../../../system/files.ts';
import { openLayout } from '../layout.ts';
import type { ServiceRecord } from './inventory.ts';
import { Machine, type NewestData } from './machine.ts';

function directory() {
  const layout = openLayout(mkdtempSync(`${tmpdir()}/belay-machine-`));
  onTestFinished(() => backgroundWritesEnded().then(() => rmSync(layout.root, { recursive: true })));
  const clock = manualClock();
  const start = (members: readonly NewestData[] = [], address = '127.0.0.1'): Machine =>
    new Machine({
      ...{ layout, clock, log: quiet, address, marked() {}, confirmed() {} },
      inventory: { services: () => [{ address: '127.0.0.1' } as ServiceRecord] },
      readMembers: () => members.map(async (data) => data),
    });
  return { layout, clock, start };
}

test('the newest data outlasts the agent and its members', async () => {
  const { start } = directory();
  await start([
    { epoch: 7, lastWriteAt: 1000 },
    { epoch: 0, lastWriteAt: 9000 },
  ]).read();
  await backgroundWritesEnded();
  expect(await start([{ epoch: 0, lastWriteAt: 0 }]).read()).toMatchObject({ epoch: 7, lastWriteAt: 9000 });
});

test('an agent yields to a later one on the same directory', () => {
  const { start } = directory();
  expect([start(), start()].map((machine) => machine.facts().hasSuccessor)).toEqual([true, undefined]);
});

test('a mark outlasts the agent and an earlier welcome, and ends with its file', () => {
  const { layout, clock, start } = directory();
  const first = start();
  const hello = first.facts();
  first.markDuplicate({ lostTo: 'other', message: 'a duplicate' });
  first.admitted(hello);
  const next = start();
  clock.advance(MINUTE);
  expect(next.facts().lostTo).toBe('other');
  rmSync(layout.duplicate);
  next.look();
  expect([next.mark, next.mayBeCopy]).toEqual([null, true]);
  clock.advance(MINUTE);
  expect(next.mayBeCopy).toBe(false);
});

test('a changed address is reported with the one that the members keep', () => {
  const { start } = directory();
  expect(start().warnings).toEqual([]);
  expect(start([], 'renamed').warnings).toMatchObject([
    { fix: expect.stringContaining('--address 127.0.0.1') },
  ]);
});
