import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { readJson } from '../../../../system/files.ts';
import { KeptConfig } from './keptConfig.ts';

test.each([
  [{}, [1, 0, 0]],
  [{ withoutReplay: true }, [1, 1, 0]],
])('after a physical restore with %j, the priorities are %j', (goal, priorities) => {
  const directory = mkdtempSync(join(tmpdir(), 'belay-config-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const members = [1, 1, 0].map((priority, n) => ({ host: `db${n}`, priority }));
  const database = { kind: 'reachable', primary: 'db0', config: { version: 1, members } };
  new KeptConfig(directory).keep(database as never, goal);
  expect(readJson(join(directory, 'kept-config/config.json'))).toMatchObject({
    members: priorities.map((priority) => ({ priority })),
  });
});
