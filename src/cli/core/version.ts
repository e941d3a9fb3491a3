import { existsSync, readFileSync } from 'node:fs';
import { packageFile } from '../packageFile.ts';

/** The version in package.json. */
export function ownVersion(): string {
  return (JSON.parse(readFileSync(packageFile('package.json'), 'utf8')) as { version: string }).version;
}

/** The commit that a package was built from, or that a checkout is at; with `-dirty` if files differ from it. Null if unknown. */
export function ownCommit(): string | null {
  try {
    if (!existsSync(packageFile('src')))
      return readFileSync(packageFile('dist/commit'), 'utf8').trim() || null;
    // Without its own repository, git would describe one that encloses the checkout.
    if (!existsSync(packageFile('.git'))) return null;
    const args = ['describe', '--always', '--dirty', '--abbrev=12', '--exclude=*'];
    // Loaded here, because every command imports this file.
    const { execFileSync } = process.getBuiltinModule('node:child_process');
    return execFileSync('git', args, { cwd: packageFile('.'), encoding: 'utf8', stdio: 'pipe' }).trim();
  } catch {
    return null;
  }
}
