import { mkdirSync, mkdtempSync, readdirSync, rmSync, statSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { scratch } from '../../../../test/support/agent/scratch.ts';
import { openLayout } from '../layout.ts';
import { Inventory } from './inventory.ts';

const OWNER = { installation: 'i', clusterUid: 'c', member: 'orders-0', hostname: 'orders-0', proof: 'p' };

test('a volume on a separate disk is deleted, and lost+found is not a volume', async () => {
  const [home, disk] = [scratch(), mkdtempSync('/dev/shm/belay-')];
  onTestFinished(() => {
    home.remove();
    rmSync(disk, { recursive: true });
  });
  expect(statSync(disk).dev).not.toBe(statSync(home.path).dev);
  mkdirSync(join(disk, 'lost+found'));
  writeFileSync(join(disk, 'lost+found', '#12'), '');
  symlinkSync(disk, join(home.path, 'volumes'));
  const inventory = new Inventory(openLayout(home.path), 'db1');
  for (const id of ['vol-1', 'vol-2']) {
    inventory.createVolume(id, OWNER, 0);
    writeFileSync(join(inventory.dataPath(id), 'collection.wt'), 'data');
  }

  await inventory.removeVolume('vol-1');
  expect(inventory.volumeIds()).toEqual(['vol-2']);
  expect(readdirSync(disk).sort()).toEqual(['lost+found', 'vol-2']);
});

test('the folder that a wiped disk leaves behind is not a volume', () => {
  const home = scratch();
  onTestFinished(() => home.remove());
  const inventory = new Inventory(openLayout(home.path), 'db1');
  for (const id of ['kept', 'empty', 'formatted']) inventory.createVolume(id, OWNER, 0);
  for (const id of ['empty', 'formatted']) {
    const { folder } = inventory.volumePaths(id);
    rmSync(folder, { recursive: true });
    mkdirSync(id === 'empty' ? folder : join(folder, 'lost+found'), { recursive: true });
    expect(inventory.volumeExists(id)).toBe(false);
  }
  expect(inventory.volumeIds()).toEqual(['kept']);
});
