/** The version of all packages. */
export const version = '0.5.0'
