// @module-tag restore
import { vi } from 'vitest';

vi.stubEnv('BELAY_TEST_ARCHIVE', '1');
await import('../snapshot/long-lived-snapshot.test.ts');
