/** What each platform supports. Planners read these capabilities and never test a platform's name. */
import type { Problem } from '../../base/error.ts';
import { booleanAt, isMap, type Loose, textAt } from '../schema/paths.ts';
import { type MongoDBSpec, PLATFORMS } from './mongodb.ts';
import { unsupportedOnZerops } from './zerops.ts';

/** Platform features that planners depend on. */
export interface Capabilities {
  readonly diskGrowth: boolean;
  /** Each runtime has its own CPU, memory and agent, and is listed even while that agent is down. */
  readonly dedicatedRuntimes?: boolean;
  /** Public TCP routes with allowlists. */
  readonly publicRoutes?: boolean;
  /** Each member has only one possible host, so it is placed without waiting for the others. */
  readonly fixedPlacement?: boolean;
  /** Volumes are directories, limited by their host's disk. */
  readonly volumesOnHostDisk?: boolean;
  /** The platform chooses each member's machine and enforces its CPU and memory limits. */
  readonly schedulesMembers?: boolean;
  /** An operator creates the runtimes, so Belay cannot add a member or a database by itself. */
  readonly externalRuntimes?: boolean;
  /** Members can mount a common directory, which a filesystem BackupStorage needs. */
  readonly sharedFilesystem?: boolean;
}

export const CAPABILITIES: Readonly<Record<MongoDBSpec['platform'], Capabilities>> = {
  hosts: { diskGrowth: true, volumesOnHostDisk: true, publicRoutes: true, sharedFilesystem: true },
  kubernetes: {
    diskGrowth: false,
    fixedPlacement: true,
    schedulesMembers: true,
    externalRuntimes: true,
    sharedFilesystem: true,
  },
  zerops: { diskGrowth: true, publicRoutes: true, dedicatedRuntimes: true, schedulesMembers: true },
};

export const capabilitiesOf = ({ platform }: Pick<MongoDBSpec, 'platform'>): Capabilities =>
  CAPABILITIES[platform];

/**
 * Fields that admission rejects because they would otherwise be ignored. Tolerates an invalid spec, and skips its
 * malformed values.
 */
export function unsupportedFeatures(spec: Loose): readonly Problem[] {
  const problems: Problem[] = [];
  const isOn = (part: string): boolean => isMap(spec[part]) && booleanAt(spec, part, 'enabled') !== false;
  const platform = PLATFORMS.find((known) => known === textAt(spec, 'platform'));
  if (platform === 'kubernetes' && spec['kubernetes'] === undefined)
    problems.push({
      path: 'spec.platform',
      message: 'the operator creates databases on Kubernetes; apply a mongodb.com/v1 MongoDB with kubectl',
    });
  if (platform === 'zerops') problems.push(...unsupportedOnZerops(spec));
  if (
    textAt(spec, 'maintenance', 'autoReplaceAfter') !== undefined &&
    CAPABILITIES[platform ?? 'hosts'].schedulesMembers
  )
    problems.push({
      path: 'spec.maintenance.autoReplaceAfter',
      message: `platform ${platform} reschedules members itself; remove this field`,
    });
  if (textAt(spec, 'maintenance', 'evictAfter') !== undefined && platform !== 'kubernetes')
    problems.push({
      path: 'spec.maintenance.evictAfter',
      message: 'applies only to pods on Kubernetes; remove this field',
    });
  if (textAt(spec, 'maintenance', 'patches') === 'Automatic' && platform === 'zerops')
    problems.push({
      path: 'spec.maintenance.patches',
      message: `Automatic is not supported on platform ${platform}; remove this field, and change spec.version to patch`,
    });
  if (isOn('exposure') && spec['platform'] === 'kubernetes')
    problems.push({
      path: 'spec.exposure',
      message:
        'public routes are not supported on platform kubernetes; create Services and set spec.connectivity.replicaSetHorizons',
    });
  return problems;
}
