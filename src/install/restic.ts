/** restic stores snapshots. */
import { compareVersions } from '../model/mongodb/series.ts';
import { Tool, type ToolBuild } from './tool.ts';

export type ResticBuild = ToolBuild;

export const RESTIC: Tool = new Tool({
  name: 'restic',
  pinned: '0.20.0',
  // The spool, the guard and the time limits depend on behavior that restic does not document.
  others: { tested: ['0.18.1'] },
  cacheVariable: 'BELAY_RESTIC_DIR',
  releases: 'https://github.com/restic/restic/releases/download',
  goPackage: 'github.com/restic/restic/cmd/restic',
  fileName: /^restic_([\d.]+)_linux_(?:amd64|arm64)\.bz2$/,
  versionLine: /^restic (\S+)/,
});

export const hasFastestCompression = ({ version }: ResticBuild): boolean =>
  compareVersions(version, '0.19.0') >= 0;

export const resticInstaller: Tool['installer'] = RESTIC.installer;
export const obtainRestic: Tool['obtain'] = RESTIC.obtain;
