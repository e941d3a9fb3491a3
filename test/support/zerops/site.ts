/** A fake Zerops that runs real members, and a control plane for it. Use inside `isolated`. */
import { afterAll, beforeAll } from 'vitest';
import { scratch } from '../agent/scratch.ts';
import { MONGODB_DIR } from '../mongodb.ts';
import { CONTROL, createNetwork } from '../namespaces.ts';
import { pbmEnvironment } from '../pbm.ts';
import { type ServerStart, Stack } from '../stack.ts';
import { NamespaceContainers } from './containers.ts';
import { FakeZerops } from './fake.ts';

interface ZeropsSite {
  fake: FakeZerops;
  containers: NamespaceContainers;
  stack: Stack;
  server: ServerStart;
}

/** The fields are set before the first test. */
export function useZerops(executable?: (directory: string) => string): ZeropsSite {
  const site = {} as ZeropsSite;
  const directory = scratch();
  beforeAll(async () => {
    createNetwork();
    site.containers = new NamespaceContainers(directory.path, {
      ...(await pbmEnvironment()),
      BELAY_INSTALL_DIR: MONGODB_DIR,
      BELAY_INSTALL_SOURCES: 'none',
      BELAY_QUIESCE_MILLIS: '0',
    });
    site.fake = await FakeZerops.start(site.containers);
    const agents = ['--agent-listen', '192.0.2.1:7718', '--public-url', `https://${CONTROL}:7718`];
    site.server = { args: [...site.fake.flags, ...agents, '--zerops-public-name', CONTROL] };
    site.stack = await Stack.start({
      agents: [],
      server: site.server,
      ...(executable && { executable: executable(directory.path) }),
    });
  });
  afterAll(async () => {
    await site.stack?.stop();
    await site.fake?.close();
    if (process.env['BELAY_KEEP'] === undefined) directory.remove();
  });
  return site;
}
