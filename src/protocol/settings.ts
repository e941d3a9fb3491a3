/** Changes of a member's options without a restart. */
import type { Secret } from '../base/secret.ts';

/** Sets the options that differ on the running process, reads them back, and only then stores them. */
export interface ApplySettingsCommand {
  readonly kind: 'applySettings';
  /** Only for a router, which accepts no keyfile login from a client. */
  readonly as?: { readonly user: string; readonly db: string; readonly password: Secret<string> };
  readonly configVersion: number;
  readonly userConfig: Readonly<Record<string, unknown>>;
  readonly hash: string;
}

/** The server rejects a value. The member keeps its previous settings. */
export const SETTING_REFUSED = 'SettingRefused';
/** This process cannot make the change while it runs. The member keeps its previous settings. */
export const RESTART_REQUIRED = 'RestartRequired';
