/** The body of a generic webhook, and the REST API's view of a destination. */

export const WEBHOOK_FORMATS = ['generic', 'slack'] as const;
export type WebhookFormat = (typeof WEBHOOK_FORMATS)[number];

export const ALERT_TYPES = [
  'Degraded',
  'NotWritable',
  'Blocked',
  'BackupFailing',
  'BackupOverdue',
  'DrillFailed',
  'DrillOverdue',
  'DiskSpaceLow',
  'CertificateExpiring',
  'DataAtRisk',
  'Test',
] as const;
export type AlertType = (typeof ALERT_TYPES)[number];

export interface AlertRemedy {
  readonly description: string;
  readonly command?: string;
  readonly losesData: boolean;
}

export interface Alert {
  /** `TYPE/KIND/NAMESPACE/NAME`, the same for a problem and its resolution. */
  readonly key: string;
  readonly state: 'firing' | 'resolved';
  readonly type: AlertType;
  readonly severity: 'critical' | 'warning';
  readonly kind: 'MongoDB' | 'Host' | 'ControlPlane';
  /** Empty for hosts and the control plane. */
  readonly namespace: string;
  readonly name: string;
  readonly message: string;
  /** Safest first. Empty in a resolution. */
  readonly remedies: readonly AlertRemedy[];
  readonly startedAt: string;
  readonly resolvedAt?: string;
}

export interface Notification {
  /** The same in every attempt to deliver it. */
  readonly id: string;
  readonly alerts: readonly Alert[];
}

export interface DeliveryStatus {
  /** Reported problems that have not resolved. */
  readonly firing: number;
  /** Alerts that the receiver has not accepted yet. */
  readonly queued: number;
  /** Present while the oldest notification cannot be delivered. */
  readonly failure?: {
    readonly message: string;
    readonly attempts: number;
    readonly since: string;
    readonly retryAt: string;
  };
  /** The latest delivered notifications, newest first. */
  readonly delivered: readonly { readonly id: string; readonly at: string; readonly summary: string }[];
}

export interface Destination {
  readonly name: string;
  readonly format: WebhookFormat;
  /** The URL's domain, without the subdomains, which may be secret. */
  readonly domain: string;
  /** Absent for the whole installation. */
  readonly namespaces?: readonly string[];
  /** It comes from the control plane's configuration, and the API cannot change it. */
  readonly declared?: true;
  /** Why a declared destination has no URL. Its alerts stay queued. */
  readonly problem?: string;
  readonly status: DeliveryStatus;
}

export interface TestResult {
  readonly delivered: boolean;
  readonly message: string;
}
