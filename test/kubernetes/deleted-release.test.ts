// @module-tag restore
import { describe } from 'vitest';
import { ownCluster } from '../support/kubernetes/cluster.ts';
import { Site, testLostVolumes } from '../support/kubernetes/deletions.ts';

describe.skipIf(ownCluster() === undefined)('a deleted namespace that has the release too', () => {
  const site = new Site('release');
  testLostVolumes(site, () => site.recreateNamespace());
});
