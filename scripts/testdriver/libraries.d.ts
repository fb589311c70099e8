// Tells tsc about the console's libraries, which Debian ships without types.
declare module "mithril";
declare module "diff";
declare module "chart.js/*";
declare module "codemirror/*";
