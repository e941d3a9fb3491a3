/** YDB's maintenance API over gRPC, for clients such as ydbops. */

export type { DefaultScope } from './callScope.ts';
export { type Endpoint, type EndpointOptions, serveMaintenance } from './server.ts';
export type { Caller, ServiceDeps } from './service.ts';
