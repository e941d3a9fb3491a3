import { expect, test } from 'vitest';
import { productionWarnings } from './productionNotes.ts';

test('each deviation is reported once, and correct or unreadable settings are not', () => {
  const files: Record<string, string> = {
    '/proc/sys/vm/swappiness': '60\n',
    '/proc/sys/vm/max_map_count': '1048576\n',
    '/proc/self/limits': 'Max processes   unlimited   unlimited\nMax open files   1024   4096   files\n',
  };
  const hugePages = { id: 1, message: 'huge pages' };
  const startup = [{ id: 22_184, message: 'rlimits too low' }, hugePages, hugePages];
  expect(productionWarnings('/nonexistent', startup, (path) => files[path] ?? null)).toMatchObject([
    { code: 'KernelSetting', fix: expect.stringContaining('vm.swappiness=1') },
    { message: 'the limit on open files is 1024, so a member can crash with fewer than 460 collections' },
    { code: 'StartupWarning', message: 'huge pages' },
  ]);
});
