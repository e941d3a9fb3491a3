/** Changes of a member's options without a restart. */

/** Sets the options that differ on the running process, reads them back, and only then stores them. */
export interface ApplySettingsCommand {
  readonly kind: 'applySettings';
  readonly configVersion: number;
  readonly userConfig: Readonly<Record<string, unknown>>;
  readonly hash: string;
}

/** The server rejects a value. The member keeps its previous settings. */
export const SETTING_REFUSED = 'SettingRefused';
/** This process cannot make the change while it runs. The member keeps its previous settings. */
export const RESTART_REQUIRED = 'RestartRequired';
