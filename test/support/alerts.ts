/** The alerts that a stack sends to a webhook during one test. */
import { onTestFinished } from 'vitest';
import { type Receiver, startReceiver } from './receiver.ts';
import type { Stack } from './stack.ts';

export async function addReceiver(stack: Stack): Promise<Receiver> {
  const receiver = await startReceiver();
  onTestFinished(receiver.close);
  await stack.server.api.request('PUT', '/api/v1/notification-destinations/oncall', {
    body: { url: receiver.url },
  });
  return receiver;
}

export const alertsOf = ({ requests }: Receiver, type: string): readonly string[] =>
  requests.flatMap(({ body }) =>
    body.alerts.filter((alert) => alert.type === type).map(({ state, message }) => `${state}: ${message}`),
  );
