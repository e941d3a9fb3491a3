/** Carries a MongoDB connection over the agent channel, since a control plane may have no route to members. */
import type { z } from 'zod';
import { type Millis, SECOND } from '../base/units.ts';
import { flag, object, text, union } from './schema.ts';

/** How long a `read` waits for data. */
export const TUNNEL_POLL: Millis = 20 * SECOND;

/** `data` is base64. One read and one write are in flight at most, which limits the buffers of both sides. */
export const tunnelRequest = union('kind', {
  open: { id: text, serviceId: text },
  write: { id: text, data: text },
  read: { id: text },
  close: { id: text },
});
export type TunnelRequest = z.output<typeof tunnelRequest>;

export const tunnelReply = object({ data: text, closed: flag });
export type TunnelReply = z.output<typeof tunnelReply>;
