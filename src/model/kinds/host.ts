import { z } from 'zod';
import { checkedText, type DeepReadonly, timestampText, wholeNumber } from '../fields.ts';
import { commonStatus, envelope } from '../meta.ts';
import { advertisedHostProblem } from '../network.ts';

const hostSpec = z.strictObject({
  address: checkedText('db1.example.com', advertisedHostProblem)
    .optional()
    .describe(
      'DNS name under which members on this machine are advertised; by default the name of the object. Never an IP address.',
    ),
  unschedulable: z
    .boolean()
    .default(false)
    .describe('Place no further members here; those that are here stay.'),
  firstPort: wholeNumber(1, 65_535)
    .optional()
    .describe('First port for new members of databases that set no spec.port.'),
  failureDomains: z
    .record(z.string(), z.string())
    .default({})
    .describe(
      'Failure domains of this machine, such as rack: r1, zone: a. New members of a replica set are spread over them.',
    ),
});

const hostStatus = z.strictObject({
  ...commonStatus,
  address: z.string().optional().describe('Name under which members here are advertised.'),
  agentVersion: z.string().optional().describe('Version of the agent.'),
  agentKeys: z
    .array(
      z.strictObject({
        sha256: z.string().describe('SHA-256 of the DER-encoded public key, in hex.'),
        issuedAt: timestampText().describe('When its certificate was issued.'),
        notAfter: timestampText().describe('When its certificate expires.'),
      }),
    )
    .optional()
    .describe('Public keys that authenticate the agent. Joining again replaces them.'),
  lastSeen: timestampText().optional().describe('When the agent last reported.'),
  connected: z.boolean().optional().describe('Whether the agent’s channel is open.'),
  os: z.string().optional().describe('Operating system.'),
  cpus: z.number().optional().describe('Processors.'),
  memoryBytes: z.number().optional().describe('Memory, in bytes.'),
  diskTotalBytes: z.number().optional().describe('Size of the data disk, in bytes.'),
  diskFreeBytes: z.number().optional().describe('Free space of the data disk, in bytes.'),
  fingerprint: z.string().optional().describe('Identity of the physical machine, as far as it is known.'),
  executables: z
    .record(z.string(), z.array(z.string()))
    .optional()
    .describe('Executables found there, by product: their versions.'),
  installable: z
    .array(z.string())
    .nullable()
    .optional()
    .describe('MongoDB versions that the agent can install; null while it first queries its sources.'),
  members: z.array(z.string()).default([]).describe('Members it carries, as namespace/name.'),
  maintenance: z
    .strictObject({
      task: z.string().describe('Name of the task.'),
      owner: z.string().describe('Whose it is.'),
      until: timestampText().optional().describe('When its lock ends; absent: when it is given back.'),
    })
    .optional()
    .describe('Which maintenance task holds it as a whole.'),
});

/** A machine with an agent. */
export const hostSchema = envelope('Host', hostSpec, hostStatus);
export type Host = DeepReadonly<z.output<typeof hostSchema>>;
