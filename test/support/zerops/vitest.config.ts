import { defineConfig } from 'vitest/config';

export default defineConfig({
  test: {
    include: ['test/support/zerops/conformance.ts'],
    reporters: 'verbose',
    testTimeout: 3_600_000,
    hookTimeout: 3_600_000,
  },
});
