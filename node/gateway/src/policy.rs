//! The options of an Ingress's rule for which Gateway API has no filter, with the objects that they name.

use std::sync::Arc;

use nginxcompat::Options;

use crate::backend::Backend;
use crate::filter::HeaderChanges;
use crate::password::Users;
use crate::trust::CaBundle;

#[derive(Clone)]
pub(crate) struct Policy {
    pub(crate) options: Arc<Options>,
    pub(crate) redirects_to_https: bool,
    pub(crate) users: Option<Arc<Users>>,
    /// The options are those of the Ingress that requires client certificates for the host.
    pub(crate) client_ca: Option<(Arc<Options>, Arc<CaBundle>)>,
    pub(crate) auth_backend: Option<Arc<Backend>>,
    pub(crate) auth_headers: Option<Arc<HeaderChanges>>,
    pub(crate) response_headers: Option<Arc<HeaderChanges>>,
    pub(crate) default_backend: Option<Arc<Backend>>,
    /// The options are those of the canary Ingress.
    pub(crate) canary: Option<(Arc<Options>, Arc<Backend>)>,
}
