import { defineConfig } from 'vitest/config';

const WITH_SERVERS = ['test/{e2e,real,kubernetes,systemd,image}/**/*.test.ts'];

export default defineConfig({
  test: {
    globalSetup: 'test/support/installMongodb.ts',
    // End-to-end tests mostly wait for processes, so two files at once fit two cores.
    maxWorkers: 2,
    // Time limits only end a broken test; benchmarks measure speed.
    expect: { poll: { timeout: 20_000 } },
    projects: [
      {
        extends: true,
        test: {
          name: 'unit',
          include: ['{src,simulator,test,scripts}/**/*.test.ts'],
          exclude: WITH_SERVERS,
          // Importing the product takes longer than most test files run, so files share a worker's modules.
          isolate: false,
          restoreMocks: true,
          setupFiles: ['test/support/seedProperties.ts', 'test/support/restoreTls.ts'],
          unstubEnvs: true,
          testTimeout: 120_000,
          hookTimeout: 60_000,
        },
      },
      ...['e2e', 'real', 'kubernetes', 'systemd', 'image'].map((name) => ({
        extends: true as const,
        test: { name, include: [`test/${name}/**/*.test.ts`], testTimeout: 600_000, hookTimeout: 600_000 },
      })),
    ],
  },
});
