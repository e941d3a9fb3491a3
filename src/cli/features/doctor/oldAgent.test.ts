import { expect, onTestFinished, test } from 'vitest';
import { makeCli } from '../../../../test/support/cli/rig.ts';
import { host } from '../../../../test/support/server/rig.ts';
import { dedicatedHostName } from '../../../channel/dedicatedHosts.ts';
import { tooOldAgent } from '../../../protocol/agentVersion.ts';

test('the Host and both forms of belay doctor name a refused agent and its remedy', async () => {
  const cli = await makeCli();
  onTestFinished(() => cli.close());
  await cli.api.call('POST', '/api/v1/apply', { body: host('old') });
  Object.assign(cli.api.fleet, { refusedVersion: (name: string) => (name === 'old' ? '0.6.0' : undefined) });
  for (const command of ['describe host old', 'doctor', 'doctor --production']) {
    const { out } = await cli.belay(command.split(' '));
    expect(out, command).toMatch(
      /agent on old is refused, because its version 0\.6\.0 is older.*belay setup agent/s,
    );
    expect(out, command).not.toMatch(/old is not connected|join token/);
  }
});

test.each([
  ['kubernetes', '--set database.image='],
  ['zerops', 'delete the runtimes'],
] as const)('an agent that %s runs has its own remedy', (platform, remedy) => {
  expect(tooOldAgent(dedicatedHostName(platform, 'uid', 'orders-0'), '0.6.0').fix).toContain(remedy);
});
