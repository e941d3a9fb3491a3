/** YDB's maintenance API over gRPC, for clients such as ydbops. */

export type { DefaultScope } from './callScope.ts';
export { type Endpoint, serveMaintenance } from './server.ts';
export type { Caller } from './service.ts';
