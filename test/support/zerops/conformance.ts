/** Run by main.ts only. */
import { afterAll, afterEach, beforeAll } from 'vitest';
import { GIB, MINUTE } from '../../../src/base/units.ts';
import { isRuntimeName } from '../../../src/platforms/zerops/names.ts';
import { readOwnership } from '../../../src/platforms/zerops/ownership.ts';
import type { ZeropsPlatform } from '../../../src/platforms/zerops/platform.ts';
import { Project } from '../../../src/platforms/zerops/project.ts';
import { openZerops, type ZeropsOptions } from '../../../src/server/zerops.ts';
import { testConformance } from '../platforms/conformance.ts';
import { openSite, type Site, WAIT } from '../platforms/site.ts';

const { publicUrl, version, ...options } = JSON.parse(
  process.env['BELAY_TEST_ZEROPS'] ?? '',
) as ZeropsOptions & Record<'publicUrl' | 'version', string>;
WAIT.timeout = 30 * MINUTE;
let site: Site;
let platform: ZeropsPlatform;

beforeAll(async () => {
  site = await openSite(
    {},
    {
      agentListen: { host: '0.0.0.0', port: Number(new URL(publicUrl).port || 443) },
      agentUrls: [publicUrl],
    },
  );
  platform = await openZerops(options, {
    ...site.plane,
    informer: site.plane.engine.informer,
    dataDir: site.directory,
    holds: () => true,
  });
  await platform.readProject();
});

/** Deletes the services with the suite's owner marker, including those of an interrupted run. Runtimes go first. */
afterEach(async () => {
  const project = new Project(platform.project.api.with({ attempts: 10 }), options.project);
  const all = await project.services();
  for (const service of [
    ...all.filter(({ name }) => isRuntimeName(name)),
    ...all.filter(({ name }) => isRuntimeName(name.slice(0, -1))),
  ]) {
    const { owner } = await readOwnership(project, service);
    if (owner?.installation === 'test' && (await project.settled(service.id))) await project.delete(service);
  }
});

afterAll(async () => {
  platform?.close();
  await site?.close();
});

testConformance(
  () => platform,
  () => site,
  async () => ({ platform: 'zerops', version }),
  // Twice this exceeds the smallest Zerops volume, 5 GiB.
  3 * GIB,
);
