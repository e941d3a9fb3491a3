// @module-tag restore
import { describe } from 'vitest';
import { ownCluster } from '../support/kubernetes/cluster.ts';
import { Site, testLostVolumes } from '../support/kubernetes/deletions.ts';

describe.skipIf(ownCluster() === undefined)('a deleted namespace', () => {
  const site = new Site('namespace', { ownNamespace: true });
  testLostVolumes(site, () => site.recreateNamespace());
});
