/** The gRPC server for all services that ydbops calls. */

import {
  create,
  type DescMethod,
  type DescService,
  fromBinary,
  type Message,
  toBinary,
} from '@bufbuild/protobuf';
import { type MethodDefinition, Server, ServerCredentials, type ServiceDefinition } from '@grpc/grpc-js';
import { hostPort } from '../../base/address.ts';
import type { Secret } from '../../base/secret.ts';
import { MIB } from '../../base/units.ts';
import { listenError } from '../core/address.ts';
import { AuthService } from './gen/auth_v1_pb.js';
import { CmsService } from './gen/cms_v1_pb.js';
import { DiscoveryService } from './gen/discovery_v1_pb.js';
import { MaintenanceService } from './gen/maintenance_v1_pb.js';
import {
  authService,
  cmsService,
  discoveryService,
  maintenanceService,
  type ServiceDeps,
} from './service.ts';

/** Matches the clients' limit. */
const MESSAGE_LIMIT = 32 * MIB;

export interface EndpointOptions extends ServiceDeps {
  readonly host: string;
  /** 0 selects a free port. */
  readonly port: number;
  /** Key and certificate, one PEM; without it the endpoint is plain. */
  readonly tls?: { readonly pem: Secret<string> };
}

export interface Endpoint {
  readonly port: number;
  /** Replaces the certificate; clients reconnect. */
  renew(pem: Secret<string>): Promise<void>;
  close(): Promise<void>;
}

/** Listens. `PortTaken`, `CannotListen` (never). */
export async function serveMaintenance(options: EndpointOptions): Promise<Endpoint> {
  let server = serverOf(options);
  const port = await bind(server, options);
  return {
    port,
    renew: async (pem) => {
      await stop(server);
      server = serverOf(options);
      await bind(server, { ...options, port, tls: { pem } });
    },
    close: () => stop(server),
  };
}

function serverOf(deps: ServiceDeps): Server {
  const server = new Server({
    'grpc.max_receive_message_length': MESSAGE_LIMIT,
    'grpc.max_send_message_length': MESSAGE_LIMIT,
  });
  server.addService(definitionOf(MaintenanceService), maintenanceService(deps));
  server.addService(definitionOf(AuthService), authService(deps));
  server.addService(definitionOf(DiscoveryService), discoveryService(deps));
  server.addService(definitionOf(CmsService), cmsService(deps));
  return server;
}

/** Idle connections must not delay shutdown. */
const stop = (server: Server): Promise<void> =>
  new Promise((resolve) => {
    server.tryShutdown(() => resolve());
    server.forceShutdown();
  });

function bind(server: Server, { host, port, tls }: EndpointOptions): Promise<number> {
  const address = hostPort(host, port);
  return new Promise((resolve, reject) => {
    server.bindAsync(address, credentialsOf(tls), (failure, bound) => {
      if (failure === null) return resolve(bound);
      const fix = 'choose another address with --maintenance-listen HOST:PORT';
      reject(listenError(`the maintenance endpoint cannot listen on ${address}`, fix, failure));
    });
  });
}

function credentialsOf(tls: EndpointOptions['tls']): ServerCredentials {
  if (tls === undefined) return ServerCredentials.createInsecure();
  const pem = Buffer.from(tls.pem.reveal());
  return ServerCredentials.createSsl(null, [{ private_key: pem, cert_chain: pem }]);
}

/** All methods of a service, by their name in lower camel case. All are unary. */
export const definitionOf = (service: DescService): ServiceDefinition =>
  Object.fromEntries(service.methods.map((method) => [method.localName, methodOf(service, method)]));

const methodOf = (service: DescService, method: DescMethod): MethodDefinition<Message, Message> => ({
  path: `/${service.typeName}/${method.name}`,
  requestStream: false,
  responseStream: false,
  requestSerialize: (value) => Buffer.from(toBinary(method.input, create(method.input, value))),
  requestDeserialize: (bytes) => fromBinary(method.input, bytes),
  responseSerialize: (value) => Buffer.from(toBinary(method.output, create(method.output, value))),
  responseDeserialize: (bytes) => fromBinary(method.output, bytes),
});
