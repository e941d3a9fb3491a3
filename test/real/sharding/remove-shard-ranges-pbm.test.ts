// @module-tag backup
/** The ranges of a shard removal with PBM, on MONGODB_7. */
import { vi } from 'vitest';

vi.stubEnv('BELAY_TEST_ARCHIVE', '0');
await import('./remove-shard-ranges.test.ts');
