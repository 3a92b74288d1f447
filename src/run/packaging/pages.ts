/** The manual's pages that lie at the top of a package, beside docs/. */
export const PAGES = ["ARCHITECTURE.md", "CHANGELOG.md", "CONTRIBUTING.md", "README.md", "README.zh.md", "SECURITY.md"];
