import type { MongoDBSpec } from '../../../../model/index.ts';
import { withHorizonPort } from '../../../../model/kinds/horizons.ts';
import type { DesiredExposure } from './types.ts';

export function desiredExposure(spec: MongoDBSpec): DesiredExposure {
  const given = spec.type === 'ReplicaSet' ? (spec.connectivity?.replicaSetHorizons ?? []) : [];
  const horizons = given.map((entry) =>
    Object.fromEntries(Object.entries(entry).map(([name, address]) => [name, withHorizonPort(address)])),
  );
  return {
    ...(spec.exposure?.enabled ? { allowlist: [...spec.exposure.cidrs].sort() } : {}),
    ...(horizons.length > 0 ? { horizons } : {}),
  };
}
