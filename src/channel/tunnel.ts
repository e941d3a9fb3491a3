/** Carries a MongoDB connection over the agent channel, since a control plane may have no route to members. */
import { type Millis, SECOND } from '../base/units.ts';
import { flag, object, text, union } from './wire.ts';

/** How long a `read` waits for data. */
export const TUNNEL_POLL: Millis = 20 * SECOND;

/** `data` is base64. One read and one write are in flight at most, which limits the buffers of both sides. */
export type TunnelRequest =
  | { readonly kind: 'open'; readonly id: string; readonly serviceId: string }
  | { readonly kind: 'write'; readonly id: string; readonly data: string }
  | { readonly kind: 'read'; readonly id: string }
  | { readonly kind: 'close'; readonly id: string };

export interface TunnelReply {
  readonly data: string;
  readonly closed: boolean;
}

export const tunnelRequest = union<TunnelRequest>('kind', {
  open: object({ id: text, serviceId: text }),
  write: object({ id: text, data: text }),
  read: object({ id: text }),
  close: object({ id: text }),
});

export const tunnelReply = object({ data: text, closed: flag });
