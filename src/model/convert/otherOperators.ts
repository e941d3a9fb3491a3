/** Resources of MongoDB operators that Belay recognises but does not convert. */
import { API_VERSION } from '../meta.ts';
import { type ConversionResult, unsupported } from './conversion.ts';

const KIND_BY_GROUP: ReadonlyMap<string, string> = new Map([
  ['psmdb.percona.com', 'PerconaServerMongoDB'],
  ['mongodbcommunity.mongodb.com', 'MongoDBCommunity'],
]);

/** The refusal for such a resource; undefined for any other API version. */
export function refuseOtherOperator(apiVersion: unknown): ConversionResult | undefined {
  const kind = typeof apiVersion === 'string' ? KIND_BY_GROUP.get(apiVersion.split('/')[0] ?? '') : undefined;
  if (kind === undefined) return undefined;
  return unsupported(
    'apiVersion',
    `the API of ${kind} is not supported yet; declare a MongoDB with apiVersion ${API_VERSION} (see belay explain mongodb)`,
  );
}
