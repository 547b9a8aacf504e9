//! The image import gRPC service, Pintle's extension to CRI: loads image archives from the local file system.

use std::path::Path;

use proto::archives::archives_server::Archives;
use proto::archives::{ImportRequest, ImportResponse};
use tonic::{Request, Response, Status};

use super::{Error, Service};

#[tonic::async_trait]
impl Archives for Service {
    async fn import(
        &self,
        request: Request<ImportRequest>,
    ) -> Result<Response<ImportResponse>, Status> {
        let ImportRequest { path, name } = request.into_inner();
        let path = Path::new(&path);
        if !path.is_absolute() {
            let text = format!("{} is not an absolute path", path.display());
            return Err(Status::invalid_argument(text));
        }
        let imported = match &*name {
            "" => self.images.import(path).await,
            name => self.images.import_as(path, name).await,
        };
        match imported {
            Ok(references) => Ok(Response::new(ImportResponse { references })),
            Err(error @ Error::Io { .. }) if !path.is_file() => {
                Err(Status::not_found(error.to_string()))
            }
            Err(error @ Error::Io { .. }) => Err(Status::internal(error.to_string())),
            Err(error) => Err(Status::invalid_argument(error.to_string())),
        }
    }
}
