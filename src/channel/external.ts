/** Schemas of the requests about a replica set under adoption. */
import { z } from 'zod';
import type {
  ExternalClient,
  ExternalMemberFacts,
  InspectRequest,
  SetDetails,
} from '../protocol/external.ts';
import { database } from './facts.ts';
import { list, object, opaque, secretText, text } from './wire.ts';

export const externalTls = object({ caPem: text, clientPem: secretText }).exactOptional();

export const inspectRequest: z.ZodType<InspectRequest> = object({
  login: object({ user: text, db: text, password: secretText }),
  tls: externalTls,
  hosts: list(text, 200),
  depth: z.enum(['connection', 'status', 'details', 'clients']),
});

export const inspectedMembers: z.ZodType<readonly ExternalMemberFacts[]> = list(
  object({
    host: text,
    database,
    problem: z
      .enum(['unresolved', 'keyRejected', 'noAuthentication', 'standalone', 'sharded'])
      .exactOptional(),
    details: opaque<SetDetails>().exactOptional(),
    clients: list(opaque<ExternalClient>(), 50).exactOptional(),
  }),
);
