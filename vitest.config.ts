import { defineConfig } from 'vitest/config';
import { SLOW_SUITES, TAGS, TEST_FILES } from './test/all/files.ts';
import { Sequencer } from './test/all/sequencer.ts';
import { NEUTRAL_CATALOG } from './test/support/catalog.ts';

const WITH_SERVERS = ['e2e', ...SLOW_SUITES];

export default defineConfig({
  test: {
    env: { BELAY_CATALOG: NEUTRAL_CATALOG },
    sequence: { sequencer: Sequencer },
    tags: TAGS.map((name) => ({ name })),
    // End-to-end tests mostly wait for processes, so two files at once fit two cores.
    maxWorkers: 2,
    // Time limits only end a broken test; benchmarks measure speed.
    expect: { poll: { timeout: 20_000 } },
    projects: [
      {
        extends: true,
        test: {
          name: 'unit',
          include: [TEST_FILES],
          exclude: WITH_SERVERS.map((name) => `test/${name}/**`),
          // Importing the product takes longer than most test files run, so files share a worker's modules.
          isolate: false,
          restoreMocks: true,
          setupFiles: [
            'test/support/seedProperties.ts',
            'test/support/restoreTls.ts',
            'test/support/checkResponses.ts',
          ],
          unstubEnvs: true,
          testTimeout: 120_000,
          hookTimeout: 60_000,
        },
      },
      ...WITH_SERVERS.map((name) => ({
        extends: true as const,
        test: {
          name,
          include: [`test/${name}/**/*.test.ts`],
          globalSetup: 'test/support/build.ts',
          setupFiles: 'test/all/setup.ts',
          // Node loads the source itself and caches the result, which takes a fraction of Vite's CPU time.
          experimental: { viteModuleRunner: false, nodeLoader: false },
          testTimeout: 600_000,
          hookTimeout: 600_000,
        },
      })),
    ],
  },
});
