/** The areas of slow tests that a commit's changes concern. */
import { git } from './record.ts';

const RECENT_COMMITS = 30;

/** A change in test/real/AREA also counts for its area. Code that every area uses is left to the core. */
export const SOURCES: Readonly<Record<string, RegExp>> = {
  adoption: /^src\/.*\/external\//,
  agent: /^src\/(agent\/(core|member|jobs)|channel|system)\//,
  archive: /^src\/(.*\/archive|(backup|collections)\/(oplog|search|storage))\//,
  backup: /^src\/(?!.*\/(archive|snapshots)\/)(.*\/(backups?|drills?|pbm)|backup\/(storage|stored))\//,
  changes: /^src\/.*\/(rollout|membership|settings)\//,
  compatibility: /^src\/(server\/opsmanager|model\/convert)\//,
  compose: /^(src\/cli\/features\/daemons\/(container|startupFile)|examples\/compose)\//,
  console: /^src\/web\//,
  'control-plane': /^src\/(store\/|engine\/|server\/(state|features\/(state|rollback)\/))/,
  health: /^src\/.*\/(repair|status|notifications|incidents|metrics|history)\//,
  install: /^(src\/install|src\/cli\/features\/(install|setup)|packaging\/(linux|systemd))\//,
  kubernetes: /^(src\/operator|src\/.*\/pods?|packaging\/helm|test\/kubernetes)\//,
  maintenance: /^src\/(.*\/)?(maintenance|grpc)\//,
  manual: /^(docs\/tutorials|examples|src\/cli\/features\/init)\//,
  migration: /^src\/((.*\/)?migration|collections)\//,
  network: /^src\/.*\/(exposure|routes)\//,
  platforms: /^(src\/platforms|simulator)\//,
  queries: /^src\/.*\/(queries|monitor|mcp)\//,
  rehearsal: /^src\/.*\/(rehearsals?|profiler)\//,
  restore: /^src\/.*\/(restore|collectionRestore|snapshotRestore|replay)\//,
  security: /^src\/(security|.*\/(auth|tls|keyfile|clusterAuth|users))\//,
  seeding: /^src\/.*\/seeding\//,
  selftest: /^src\/(.*\/)?selftest\//,
  sharding: /^src\/.*\/(sharding|shardRemoval|balancer)\//,
  snapshot: /^src\/.*\/(snapshots|snapshotRestore)\//,
  upgrade: /^src\/(protocol\/features|store\/migrations)\.ts$/,
};

function areasOf(path: string): readonly string[] {
  const [, tested] = /^test\/real\/([^/]+)\//.exec(path) ?? [];
  return tested ? [tested] : Object.keys(SOURCES).filter((area) => SOURCES[area]?.test(path));
}

/** The areas of these commits' paths. The area that most commits changed is first, and of equal ones the most recent. */
export function changedAreas(commits: readonly (readonly string[])[]): readonly string[] {
  const changes = commits.flatMap((paths) => [...new Set(paths.flatMap(areasOf))]);
  return [...Map.groupBy(changes, (area) => area)]
    .sort(([, a], [, b]) => b.length - a.length)
    .map(([area]) => area);
}

/**
 * The paths that each recent commit changed, newest first. The oldest commit of a shallow clone is left out, because it
 * has no parent there and would appear to add every file.
 */
export function recentChanges(commit: string, run: typeof git = git): readonly (readonly string[])[] {
  const selection = [`--max-count=${RECENT_COMMITS}`, '--first-parent', '--min-parents=1', commit];
  const log = run('log', '--format=%x00', '--name-only', '--no-renames', ...selection, '--') ?? '';
  return log
    .split('\0')
    .slice(1)
    .map((paths) => paths.split('\n').filter((path) => path !== ''));
}
