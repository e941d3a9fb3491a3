import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { makeFolder, readJson, writeJson } from '../../../system/files.ts';
import { layoutOf } from '../layout.ts';

/**
 * A volume outlives its runtime. A new runtime keeps only the data: the previous one's certificate is revoked, and its
 * member must not start with an outdated configuration.
 */
export function takeOverVolume(dataDir: string, serviceId: string): void {
  const { root, services, operations, identity } = layoutOf(dataDir);
  const file = join(root, 'runtime.json');
  const previous = readJson(file) as { readonly serviceId: string } | null;
  if (previous?.serviceId === serviceId) return;
  if (previous !== null)
    for (const path of [services, operations, identity]) rmSync(path, { recursive: true, force: true });
  makeFolder(root);
  writeJson(file, { serviceId });
}
