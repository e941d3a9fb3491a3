// @module-tag upgrade
/** The agents on the fake Zerops go from the previous release to this release, as the manual says. */
import { cpSync, mkdirSync, symlinkSync } from 'node:fs';
import { basename, join } from 'node:path';
import { beforeAll, expect, onTestFinished, test } from 'vitest';
import pkg from '../../../package.json' with { type: 'json' };
import { Database } from '../../support/database.ts';
import { MONGODB } from '../../support/mongodb.ts';
import { CONTROL, isolated } from '../../support/namespaces.ts';
import { installRelease, PREVIOUS_RELEASE, type Release } from '../../support/release.ts';
import { BELAY, ROOT, Stack, terminate } from '../../support/stack.ts';
import { useFakeZerops } from '../../support/zerops/site.ts';

// The isolated run cannot download.
beforeAll(() => installRelease(PREVIOUS_RELEASE).then(() => {}));

/** A release bundles its agent with a development dependency, which this copy of it finds in the checkout. */
async function withBundler(release: Release, directory: string): Promise<string> {
  const [source, parent] = [join(await installRelease(release), '../..'), join(directory, release)];
  mkdirSync(parent);
  symlinkSync(join(ROOT, 'node_modules'), join(parent, 'node_modules'));
  cpSync(source, join(parent, 'belay'), {
    recursive: true,
    filter: (file) => basename(file) !== 'node_modules',
  });
  symlinkSync(join(source, 'node_modules'), join(parent, 'belay/node_modules'));
  return join(parent, 'belay/bin/belay');
}

isolated('upgrading the agents on Zerops', import.meta.filename, () => {
  const site = useFakeZerops();

  test('keeps the majority, the data and the addresses', { timeout: 1_500_000 }, async () => {
    const { fake, directory } = site;
    const server = {
      args: [...fake.flags, '--agent-listen', '192.0.2.1:7718', '--public-url', `https://${CONTROL}:7718`],
    };
    const stack = await Stack.start({
      agents: [],
      server,
      executable: await withBundler(PREVIOUS_RELEASE, directory),
    });
    onTestFinished(() => stack.stop());
    stack.patience = 600_000;
    const versions = async (): Promise<string> => {
      const { items } = await stack.server.api.request<{ items: { status?: { agentVersion?: string } }[] }>(
        'GET',
        '/api/v1/hosts',
      );
      return items.map(({ status }) => status?.agentVersion).join();
    };
    const orders = await Database.create(stack, 'orders', {
      platform: 'zerops',
      version: MONGODB,
      type: 'ReplicaSet',
      members: 3,
    });
    const { connectionString } = await orders.status();
    const services = () => [...fake.services.keys()];
    const before = services();

    await orders.underWrites(async () => {
      await terminate(stack.server.process);
      stack.executable = BELAY;
      stack.server = await stack.startServer('server', server);
      await stack.until(
        async () => (await versions()) === Array(3).fill(pkg.version).join(),
        'the new agents',
      );
      expect(await orders.ready()).toMatchObject({ connectionString });
      expect(services()).toEqual(before);

      // The manual's way for an agent that is too old to be replaced.
      const script = [
        join(ROOT, 'packaging/zerops/delete-runtime.sh'),
        fake.url,
        fake.id,
        fake.tokenFile,
        '{host}',
      ];
      await stack.run('maintenance', 'run', '--step-down', '--nodes', 'orders-0', '--', 'sh', ...script);
      expect(await orders.ready()).toMatchObject({ connectionString });
      expect(services().filter((id) => !before.includes(id))).toHaveLength(1);
    });
  });
});
