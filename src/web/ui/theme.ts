import { type CSSVariablesResolver, createTheme } from '@mantine/core';

/** The content security policy admits only style elements that carry it. */
export const STYLE_NONCE: string = document.querySelector<HTMLElement>('meta[name=style-nonce]')?.nonce ?? '';

export const THEME = createTheme({
  primaryColor: 'indigo',
  primaryShade: 8,
  defaultRadius: 'md',
  respectReducedMotion: true,
  fontFamily: 'Inter, system-ui, sans-serif',
  colors: {
    dark: [
      '#e3e6ee',
      '#bcc2d0',
      '#a0a8ba',
      '#6d7589',
      '#394052',
      '#2c3242',
      '#222734',
      '#191d27',
      '#12151d',
      '#0c0e14',
    ],
  },
  components: {
    // The scroll lock adds a style element without the nonce.
    Modal: { defaultProps: { lockScroll: false, closeButtonProps: { 'aria-label': 'Close' } } },
    Menu: { defaultProps: { withInitialFocusPlaceholder: false } },
  },
});

/** Mantine's defaults for these have too little contrast. */
const READABLE = { '--mantine-color-dimmed': 'var(--muted)', '--mantine-color-error': 'var(--bad)' };
export const cssVariables: CSSVariablesResolver = () => ({ variables: {}, light: READABLE, dark: READABLE });
