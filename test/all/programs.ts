/** Installs the programs of test files beforehand, because a file in its own network namespace cannot download them. */
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { installLua } from '../support/argocd/health.ts';
import { installEngine } from '../support/compose/engine.ts';
import { buildsNamedIn, installMongodb } from '../support/installMongodb.ts';
import { installKubernetes } from '../support/kubernetes/tools.ts';
import { installMailpit } from '../support/mailpit.ts';
import { mcpBuild } from '../support/mcp.ts';
import { installMongoTools, installServers } from '../support/migration/install.ts';
import { installMinio } from '../support/minio.ts';
import { MONGODB_5 } from '../support/mongodb.ts';
import { pbmBuild } from '../support/pbm.ts';
import { installPrometheus } from '../support/prometheus.ts';
import { installRelease, RELEASES } from '../support/release.ts';
import { installAzurite, installFakeGcs, installRclone } from '../support/remoteStorages.ts';
import { resticBuild } from '../support/restic.ts';
import { installWeed } from '../support/s3.ts';
import { ROOT, type TestFile } from './files.ts';

/** A program is installed if a test file, or a file of test/ that it imports, matches the pattern. */
const PROGRAMS: readonly (readonly [RegExp, () => unknown])[] = [
  [/resticBuild/, resticBuild],
  [/pbmBuild/, () => pbmBuild()],
  [/installMinio/, installMinio],
  [/installWeed/, installWeed],
  [/installRclone\(\)[,; ]/, installRclone],
  [/startRemote\(/, () => Promise.all([installAzurite(), installFakeGcs()])],
  [/installMongoTools\(/, installMongoTools],
  [/version: MONGODB_5|\[MONGODB_5/, () => installServers(MONGODB_5)],
  [/installMailpit/, installMailpit],
  [/installPrometheus/, installPrometheus],
  [/installLua/, installLua],
  [/mcpBuild/, mcpBuild],
  [/startApiServer\(/, installKubernetes],
  [/installEngine/, installEngine],
  ...RELEASES.map(
    (release) =>
      [new RegExp(`installRelease\\('${release}'|\\bRELEASES\\.`), () => installRelease(release)] as const,
  ),
];

/** An indented import belongs to a script in a string. */
const RELATIVE_IMPORT = /(?<=^(import |\S.* from )')\.[^']*\.ts/gm;

/** The text of these files and of the files of test/ that they import. */
function sourcesOf(files: readonly TestFile[]): string {
  const paths = new Set(files.map((file) => path.join(ROOT, file.path)));
  const sources: string[] = [];
  for (const file of paths) {
    const source = readFileSync(file, 'utf8');
    sources.push(source);
    for (const relative of source.match(RELATIVE_IMPORT) ?? []) {
      const imported = path.resolve(file, '..', relative);
      if (imported.startsWith(path.join(ROOT, 'test/'))) paths.add(imported);
    }
  }
  return sources.join('\n');
}

/** Returns the errors. They stop no file: those that need the program fail by themselves. */
export async function installProgramsOf(files: readonly TestFile[]): Promise<readonly string[]> {
  const sources = sourcesOf(files);
  const builds = new Set(
    files.flatMap((file) => buildsNamedIn(readFileSync(path.join(ROOT, file.path), 'utf8'))),
  );
  const installations = [
    ...[...builds].map((build) => () => installMongodb(build)),
    ...PROGRAMS.filter(([pattern]) => pattern.test(sources)).map(([, install]) => install),
  ];
  const failures: string[] = [];
  for (const install of installations)
    try {
      await install();
    } catch (error) {
      failures.push(`installation: ${error}`);
    }
  return failures;
}
