/** The request and the report of `belay adopt NAME`. */
import { z } from 'zod';
import { nameText } from '../model/schema/fields.ts';

const MAX_TEXT = 262_144;
const file = (description: string): z.ZodOptional<z.ZodString> =>
  z.string().min(1).max(MAX_TEXT).optional().describe(description);

export const discoveryRequest = z.strictObject({
  name: nameText('orders').describe('Name of the MongoDB document.'),
  watch: z.boolean().default(false).describe('Only watch the replica set, instead of taking it over.'),
  kubernetes: z
    .boolean()
    .default(false)
    .describe('Return a custom resource for the operator. No Secrets are stored.'),
  connectionString: z.string().min(1).max(16_384).describe('Lists one or more members.'),
  keyfile: file('Content of the keyfile. Needed to take the set over, unless its members use X.509.'),
  caPem: file("The CA of the members' certificates."),
  clientPem: file('A client key and certificate, if the members require one.'),
  certificatePem: file('Key and certificate for the new members, if the set uses TLS.'),
  saveSecrets: z
    .boolean()
    .default(true)
    .describe('Store the Secrets that the document refers to, unless something blocks it.'),
});
export type DiscoveryRequest = z.output<typeof discoveryRequest>;

export interface Finding {
  /** A blocker must be fixed first. A warning names something that changes or is not carried over. */
  readonly level: 'blocker' | 'warning';
  readonly code: string;
  readonly message: string;
  readonly fix: string;
}

export interface DiscoveredMember {
  readonly host: string;
  readonly state: string;
  readonly votes: number;
  readonly version?: string;
}

export interface DiscoveryReport {
  /** Null if no member could be read. */
  readonly replicaSet: {
    readonly name: string;
    readonly featureCompatibilityVersion: string;
    readonly tlsMode: string;
    readonly dataBytes: number;
    readonly members: readonly DiscoveredMember[];
  } | null;
  readonly document: Readonly<Record<string, unknown>> | null;
  /** Blockers first. */
  readonly findings: readonly Finding[];
  /** The names of the Secrets that were stored. */
  readonly secrets: readonly string[];
}
