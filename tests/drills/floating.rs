//! The drills of docs/operate/floating-addresses.md.

mod failures;
mod lan;
mod outage;
mod services;
mod settings;
mod site;
