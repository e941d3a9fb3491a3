import { z } from 'zod';
import { commonStatus, envelope } from '../schema/envelope.ts';
import { checkedText, type DeepReadonly, timestampText, wholeNumber } from '../schema/fields.ts';
import { advertisedHostProblem } from '../schema/network.ts';

const hostSpec = z.strictObject({
  address: checkedText('db1.example.com', advertisedHostProblem)
    .optional()
    .describe(
      'DNS name that members on this host advertise. Defaults to the address that the agent reports. IP addresses are not allowed.',
    ),
  unschedulable: z
    .boolean()
    .default(false)
    .describe('Do not schedule new members on this host. Existing members are not affected.'),
  lost: z
    .boolean()
    .optional()
    .describe(
      'The host will not return. Its members are replaced, deletions do not wait for it, and its volumes are never deleted.',
    ),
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
  address: z.string().optional().describe('DNS name that members on this host advertise.'),
  agentVersion: z.string().optional().describe('Version of the agent.'),
  agentKeys: z
    .array(
      z.strictObject({
        sha256: z.string().describe('SHA-256 of the DER-encoded public key, in hex.'),
        issuedAt: timestampText().describe('When the certificate was issued.'),
        notAfter: timestampText().describe('When the certificate expires.'),
      }),
    )
    .optional()
    .describe('Public keys that authenticate the agent. Joining again replaces them.'),
  lastSeen: timestampText().optional().describe('When the agent last reported.'),
  connected: z.boolean().optional().describe('Whether the agent is connected.'),
  os: z.string().optional().describe('Operating system.'),
  architecture: z.string().optional().describe('Processor architecture: x86_64 or aarch64.'),
  cpus: z.number().optional().describe('Number of CPUs.'),
  memoryBytes: z.number().optional().describe('Memory, in bytes.'),
  diskTotalBytes: z.number().optional().describe('Size of the data disk, in bytes.'),
  diskFreeBytes: z.number().optional().describe('Free space of the data disk, in bytes.'),
  fingerprint: z.string().optional().describe('Identifier of the physical machine, if known.'),
  executables: z
    .record(z.string(), z.array(z.string()))
    .optional()
    .describe('Installed versions of each binary.'),
  installable: z
    .array(z.string())
    .nullable()
    .optional()
    .describe('MongoDB versions that the agent can install; null while it first queries its sources.'),
  findings: z
    .array(
      z.strictObject({
        code: z.string().describe('Kind of finding, such as KernelSetting or StartupWarning.'),
        message: z.string().describe('What the agent found.'),
        fix: z.string().describe('How to correct it.'),
      }),
    )
    .optional()
    .describe("Deviations from MongoDB's production notes, and the members' startup warnings."),
  members: z.array(z.string()).default([]).describe('Members on this host, as namespace/name.'),
  maintenance: z
    .strictObject({
      task: z.string().describe('Name of the task.'),
      owner: z.string().describe('Owner of the task.'),
      until: timestampText()
        .optional()
        .describe('When the lock expires. If absent, the lock is held until it is released.'),
    })
    .optional()
    .describe('Maintenance task that has locked the whole host.'),
});

/** A machine with an agent. */
export const hostSchema = envelope('Host', hostSpec, hostStatus);
export type Host = DeepReadonly<z.output<typeof hostSchema>>;
