/** The configuration check against every supported series and member role. */
import { readdirSync } from 'node:fs';
import path from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { checkConfig } from '../../../src/agent/core/config/checkConfig.ts';
import { configInputs } from '../../../src/mongodb/plan/core/configInputs.ts';
import type { MemberState } from '../../../src/mongodb/plan/core/types.ts';
import type { ConfigInputs } from '../../../src/protocol/goalConfig.ts';
import { scratch } from '../../support/agent/scratch.ts';
import { MONGODB_6, MONGODB_7, MONGODB_8, MONGODB_DIR } from '../../support/mongodb.ts';
import { desired } from '../../support/plan/fixtures.ts';
import { Play } from '../../support/plan/play.ts';

const folder = scratch();
afterAll(() => folder.remove());

const { state } = new Play(desired());
const ROLES: readonly Partial<ConfigInputs>[] = [
  { replicaSet: '', tlsMode: 'disabled' },
  { role: 'replicaSet', tlsMode: 'allowTLS' },
  { role: 'configServer', tlsMode: 'preferTLS' },
  { role: 'shardServer', tlsMode: 'requireTLS' },
  { role: 'router', product: 'mongos', configServers: 'cfg/localhost:1' },
];

function check(version: string, change: Partial<ConfigInputs>): Promise<string | null> {
  const inputs = { ...configInputs(state, desired(), state.members[0] as MemberState, 1), ...change };
  return checkConfig(path.join(MONGODB_DIR, version, 'bin', inputs.product), inputs, folder.path);
}

test.each([MONGODB_6, MONGODB_7, MONGODB_8])(
  '%s accepts each role and names an unknown parameter',
  async (version) => {
    for (const role of ROLES) {
      expect(await check(version, role)).toBeNull();
      expect(await check(version, { ...role, userConfig: { setParameter: { typo: 1 } } })).toContain('typo');
    }
    expect(readdirSync(folder.path)).toEqual([]);
  },
);

test('an option that the next series removed is named', async () => {
  const userConfig = { 'storage.journal.enabled': true };
  expect(await check(MONGODB_6, { userConfig })).toBeNull();
  expect(await check(MONGODB_7, { userConfig })).toBe('Unrecognized option: storage.journal.enabled');
});
