/** This entry of msgpackr does not load its native addon. It has no types of its own. */
declare module 'msgpackr/index-no-eval' {
  export { Packr } from 'msgpackr'
}
