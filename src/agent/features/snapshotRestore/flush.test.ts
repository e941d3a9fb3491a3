import { expect, test } from 'vitest';
import { whileFlushing } from './flush.ts';

test('a failed flush fails the restore, and a file that is not written yet does not', async () => {
  // Linux refuses to flush this device.
  await expect(whileFlushing(['/dev/null'], Promise.resolve())).rejects.toThrow('EINVAL');
  const paths = [`${import.meta.filename}.absent`, import.meta.filename];
  await expect(whileFlushing(paths, Promise.resolve())).resolves.toBeUndefined();
  await expect(whileFlushing([], Promise.reject(new Error('damaged')))).rejects.toThrow('damaged');
});
